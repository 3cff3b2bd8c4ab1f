/** The options that `create` and `update` share. The server checks their values. */
import { OVERLAP_POLICIES, type Overlap, type ScheduleOptions } from "@holdfast/protocol";

import { type ArgumentSpec, type OptionSpecs, type OptionValues, stringOption } from "../../command.ts";
import { readChoice } from "../../shared/read-option.ts";

export const NAME_ARGUMENT: ArgumentSpec = {
  name: "name",
  help: "schedule name, as shown by schedules list",
};

export const scheduleOptions = {
  cron: {
    type: "string",
    value: "EXPRESSION",
    multiple: true,
    help: 'cron expression with an optional leading seconds field, e.g. "0 2 * * MON-FRI"',
  },
  every: stringOption("DURATION", "fixed interval instead of --cron, e.g. 90s or 15m"),
  zone: stringOption("ZONE", "time zone for --cron, e.g. Europe/Berlin; default UTC"),
  start: stringOption("TIME", "start time of the schedule; intervals are counted from it"),
  end: stringOption("TIME", "end time of the schedule, e.g. 2030-01-31T08:00:00Z"),
  jitter: stringOption("DURATION", "delay each run by a random duration up to this value"),
  overlap: stringOption(
    "RULE",
    `what to do if an earlier run is still in progress: ${OVERLAP_POLICIES.join(", ")}; default skip`,
  ),
  "catch-up": stringOption(
    "DURATION",
    "how late an occurrence may still run; by default one minute, but the most recent occurrence always runs",
  ),
  "pause-on-failure": { type: "boolean", help: "pause the schedule when a run fails" },
  key: stringOption("KEY", "object key, or the key prefix for workflow runs"),
  scope: stringOption("SCOPE", "scope of the runs, e.g. a tenant"),
  "limit-key": stringOption("KEY", "limit key within the scope: a or a/b"),
  description: stringOption("TEXT", "purpose of the schedule"),
} as const satisfies OptionSpecs;

/** Returns only the options that were given on the command line. */
export function readScheduleOptions(options: OptionValues<typeof scheduleOptions>): ScheduleOptions {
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
  return text === undefined ? {} : { overlap: readChoice(OVERLAP_POLICIES, text, "--overlap") };
}
