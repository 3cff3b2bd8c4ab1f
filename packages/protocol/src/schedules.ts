/** Schedules: what programs write, and the JSON that manifests, the admin API and the log hold. */

import type { Duration } from "./duration.ts";
import { encodeValue } from "./value-encoder.ts";

/** Headers that each run of a schedule gets: the schedule's name, and the time that the run is for, as an ISO date. */
export const SCHEDULE_HEADER = "x-holdfast-schedule";
export const SCHEDULE_DUE_HEADER = "x-holdfast-due";

export const OVERLAPS = ["skip", "queue-one", "queue", "cancel", "kill", "allow"] as const;
/** What happens to a time that is due while an earlier run of the schedule has not ended. */
export type Overlap = (typeof OVERLAPS)[number];

/** When and how a schedule calls its handler. It needs `cron` or `every`. */
export type ScheduleOptions<Input = unknown> = {
  /** E.g. "0 2 * * *" or "30 0 9 * * MON-FRI", with seconds first. With several, the times of all. */
  readonly cron?: string | readonly string[];
  /** An interval, counted from `start`, or else from midnight of 1970-01-01 in UTC. */
  readonly every?: Duration;
  /** Time zone of `cron`, e.g. "Europe/Berlin". Default "UTC". */
  readonly zone?: string;
  /** No time is before `start`, and none after `end`. */
  readonly start?: Date | string;
  readonly end?: Date | string;
  /** Each run begins up to this much after its time, and before the next one. */
  readonly jitter?: Duration;
  /** Default "skip". */
  readonly overlap?: Overlap;
  /** How late a time may still run, after the engine was down. Default: a minute, and the newest time however late. */
  readonly catchUp?: Duration;
  /** Pauses the schedule when a run fails. */
  readonly pauseOnFailure?: boolean;
  readonly input?: Input;
  /** Key of the object. For a workflow, how the keys of its runs begin: "KEY@TIME". Default there: the schedule's name. */
  readonly key?: string;
  readonly scope?: string;
  readonly limitKey?: string;
  /** Shown to operators. */
  readonly description?: string;
};

/** `ScheduleOptions` as JSON. */
export type ScheduleFields = Omit<ScheduleOptions, "every" | "start" | "end" | "jitter" | "catchUp"> & {
  readonly every?: string;
  readonly start?: string;
  readonly end?: string;
  readonly jitter?: string;
  readonly catchUp?: string;
};

export type ScheduleSettings = ScheduleFields & { readonly service: string; readonly handler: string };

/** A schedule in a manifest. `name` tells several of one handler apart. */
export type DeclaredSchedule = ScheduleFields & { readonly name?: string };

/** New values for some options. `null` takes back what was set: the code's value holds again, or the default. */
export type ScheduleChanges<Fields = ScheduleOptions> = {
  readonly [Name in keyof Fields]?: Fields[Name] | null;
};

/** Only these names contain a slash, so they never meet one that was created at run time. */
export function declaredScheduleName(service: string, handler: string, name: string | undefined): string {
  return name === undefined ? `${service}/${handler}` : `${service}/${handler}/${name}`;
}

/** Ready for `JSON.stringify`, which writes the dates. The input is in the form of every call's input. */
export function scheduleJson<Options extends { readonly input?: unknown }>(options: Options): Options {
  if (options.input === undefined) return options;
  return {
    ...options,
    input: JSON.parse(new TextDecoder().decode(encodeValue(options.input, "input"))) as unknown,
  };
}
