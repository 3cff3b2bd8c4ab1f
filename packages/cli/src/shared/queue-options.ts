/** The queueing options for calls. Limit rules accept the same options. */
import { fromQueueConfig, parseQueueConfig, type QueueOptions } from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";
import { type CliOptionSpecs, type OptionValues, stringFlag } from "../command.ts";

export const queueOptionSpecs = {
  priority: stringFlag("N", "from -10 to 10; a call is queued as if it had arrived N minutes earlier"),
  "expire-after": stringFlag(
    "DURATION",
    "fail a call that has not started this long after it was due; 0 fails it unless it can start immediately",
  ),
  debounce: stringFlag(
    "DURATION",
    "delay a call by this duration; a newer call in the same group replaces it",
  ),
  "debounce-max": stringFlag("DURATION", "maximum total delay that debounce can add"),
  singleton: stringFlag(
    "drop|replace",
    "allow one call per group at a time: drop the new call, or cancel and replace the existing one",
  ),
} as const satisfies CliOptionSpecs;

export function toQueueOptions(
  options: OptionValues<typeof queueOptionSpecs> & {
    readonly group?: string | undefined;
    readonly "cancel-after"?: string | undefined;
  },
): QueueOptions {
  const { priority, debounce, singleton, group } = options;
  const queueing = parseQueueConfig({
    priority: priority !== undefined && /^[+-]?\d+$/.test(priority) ? Number(priority) : priority,
    expireAfter: options["expire-after"],
    timeout: options["cancel-after"],
    debounce,
    debounceMax: options["debounce-max"],
    singleton,
    group,
  });
  if (typeof queueing !== "string") return fromQueueConfig(queueing ?? {});
  throw usageError(
    `--${queueing.replace(/^timeout/, "cancel-after").replace(/^(expire|debounce)([A-Z])/, (_, first: string, next: string) => `${first}-${next.toLowerCase()}`)}`,
  );
}
