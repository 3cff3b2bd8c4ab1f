/** The options that `create` and `update` share. The server checks their values. */
import { OVERLAPS, type Overlap, type ScheduleOptions } from "@holdfast/protocol";

import type { ArgumentSpec, OptionSpecs, ValuesOf } from "../../command.ts";
import { choiceOf } from "../../shared/read-option.ts";

export const NAME_ARGUMENT: ArgumentSpec = {
  name: "name",
  help: "name of the schedule, as schedules list shows it",
};

export const scheduleOptions = {
  cron: {
    type: "string",
    value: "EXPRESSION",
    multiple: true,
    help: 'minute, hour, day, month and weekday, optionally after the second: "0 2 * * MON-FRI"',
  },
  every: { type: "string", value: "DURATION", help: "an interval instead: 90s, 15m" },
  zone: { type: "string", value: "ZONE", help: "time zone of --cron: Europe/Berlin; default UTC" },
  start: { type: "string", value: "TIME", help: "no time before this; intervals count from it" },
  end: { type: "string", value: "TIME", help: "no time after this: 2030-01-31T08:00:00Z" },
  jitter: { type: "string", value: "DURATION", help: "begin each run up to this much later" },
  overlap: {
    type: "string",
    value: "RULE",
    help: `if an earlier run has not ended: ${OVERLAPS.join(", ")}; default skip`,
  },
  "catch-up": {
    type: "string",
    value: "DURATION",
    help: "how late a time may still run; default a minute, and the newest however late",
  },
  "pause-on-failure": { type: "boolean", help: "pause the schedule when a run fails" },
  key: {
    type: "string",
    value: "KEY",
    help: "key of the object; for a workflow, how the keys of its runs begin",
  },
  scope: { type: "string", value: "SCOPE", help: "scope of its runs, e.g. a tenant" },
  "limit-key": { type: "string", value: "KEY", help: "limit key within the scope: a or a/b" },
  description: { type: "string", value: "TEXT", help: "purpose of the schedule" },
} as const satisfies OptionSpecs;

/** Returns only the options that were given on the command line. */
export function readScheduleOptions(options: ValuesOf<typeof scheduleOptions>): ScheduleOptions {
  const { cron, every, zone, start, end, jitter, key, scope, description } = options;
  const all = {
    cron: cron.length > 1 ? cron : cron[0],
    every,
    zone,
    start,
    end,
    jitter,
    ...readOverlap(options.overlap),
    catchUp: options["catch-up"],
    pauseOnFailure: options["pause-on-failure"] || undefined,
    key,
    scope,
    limitKey: options["limit-key"],
    description,
  };
  return Object.fromEntries(Object.entries(all).filter(([, value]) => value !== undefined));
}

export function readOverlap(text: string | undefined): { readonly overlap?: Overlap } {
  return text === undefined ? {} : { overlap: choiceOf(OVERLAPS, text, "--overlap") };
}
