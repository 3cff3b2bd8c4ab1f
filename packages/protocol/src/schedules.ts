/** Schedule options as programs write them, and their JSON form in manifests, the admin API and the log. */

import type { Duration } from "./text/duration.ts";
import { encodeValue } from "./values/value-encoder.ts";

/** The headers that each run of a schedule receives: the schedule's name, and the occurrence's due time as an ISO date. */
export const SCHEDULE_NAME_HEADER = "x-holdfast-schedule";
export const SCHEDULE_DUE_HEADER = "x-holdfast-due";

export const OVERLAP_POLICIES = ["skip", "queue-one", "queue", "cancel", "kill", "allow"] as const;
/** The policy for an occurrence that is due while an earlier run of the schedule is still in flight. */
export type OverlapPolicy = (typeof OVERLAP_POLICIES)[number];

/** When and how a schedule calls its handler. Either `cron` or `every` is required. */
export type ScheduleOptions<Input = unknown> = {
  /**
   * A cron expression, such as "0 2 * * *", or "30 0 9 * * MON-FRI" with a leading seconds field. With several expressions,
   * the schedule runs whenever any of them matches.
   */
  readonly cron?: string | readonly string[];
  /** An interval, counted from `start` or, by default, from the Unix epoch. */
  readonly every?: Duration;
  /** Time zone of `cron`, e.g. "Europe/Berlin". Default "UTC". */
  readonly zone?: string;
  /** The bounds of the schedule. No occurrence is before `start` or after `end`. */
  readonly start?: Date | string;
  readonly end?: Date | string;
  /** Delays each run by up to this long, but never past the next occurrence. */
  readonly jitter?: Duration;
  /** What to do if an earlier run is still in flight. Defaults to "skip". */
  readonly overlap?: OverlapPolicy;
  /**
   * How late an occurrence may still run after an outage. By default, occurrences up to one minute late run, and the most
   * recent one always runs.
   */
  readonly catchUp?: Duration;
  /** Pauses the schedule when a run fails. */
  readonly pauseOnFailure?: boolean;
  readonly input?: Input;
  /**
   * For an object, the key to call. For a workflow, the prefix of each run's key ("KEY@TIME"), which defaults to the
   * schedule's name.
   */
  readonly key?: string;
  readonly scope?: string;
  readonly limitKey?: string;
  /** Shown to operators. */
  readonly description?: string;
};

/** `ScheduleOptions` as JSON. */
export type ScheduleJson = Omit<ScheduleOptions, "every" | "start" | "end" | "jitter" | "catchUp"> & {
  readonly every?: string;
  readonly start?: string;
  readonly end?: string;
  readonly jitter?: string;
  readonly catchUp?: string;
};

export type ScheduleSettings = ScheduleJson & { readonly service: string; readonly handler: string };

/** The settings in the log and in a schedule's row. */
export type StoredScheduleSettings = ScheduleSettings & {
  /** The text that each run receives. Present only if it has a mark that `input` has lost. See `value-type-markers.ts`. */
  readonly encodedInput?: string;
};

/** A schedule in a manifest. `name` distinguishes several schedules of one handler. */
export type DeclaredSchedule = ScheduleJson & {
  readonly name?: string;
  /** The full former names of the schedule. Those that follow from the handler's former names are not listed. */
  readonly renamedFrom?: string | readonly string[];
};

/** New values for some options. `null` removes a value, so that the declared value or the default applies again. */
export type ScheduleOptionsPatch<Fields = ScheduleOptions> = {
  readonly [Name in keyof Fields]?: Fields[Name] | null;
};

/**
 * Returns the name of a declared schedule. Only the names of declared schedules contain a slash, so they never collide with
 * the names of schedules created at run time.
 */
export function declaredScheduleName(service: string, handler: string, name: string | undefined): string {
  return name === undefined ? `${service}/${handler}` : `${service}/${handler}/${name}`;
}

/** Encodes a schedule's input like the input of any call. */
export function encodeScheduleInput(input: unknown): string {
  return new TextDecoder().decode(encodeValue(input, "input"));
}

/** Returns the text that each run receives. */
export function scheduleInputText({ input, encodedInput }: Partial<StoredScheduleSettings>): string {
  return encodedInput ?? (input === undefined ? "" : JSON.stringify(input));
}

/** Prepares options for `JSON.stringify`, which serializes the dates. `parse` reads the encoded input. */
export function toScheduleJson<Options extends { readonly input?: unknown; readonly end?: unknown }>(
  raw: Options,
  parse: (text: string) => unknown = JSON.parse,
): Options {
  const options = raw.end === Infinity ? { ...raw, end: null } : raw;
  if (options.input === undefined) return options;
  return { ...options, input: parse(encodeScheduleInput(options.input)) };
}
