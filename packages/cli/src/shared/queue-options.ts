/** The queueing options of calls, which rules also accept. */
import { queueOptionsOf, readQueueOptions, type QueueOptions } from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";
import type { OptionSpecs, ValuesOf } from "../command.ts";

export const queueOptions = {
  priority: {
    type: "string",
    value: "N",
    help: "from -10 to 10: a call counts as that many minutes older in its queue",
  },
  "expire-after": {
    type: "string",
    value: "DURATION",
    help: "a call fails if it has not begun this long after it was due; 0: unless it can begin at once",
  },
  debounce: {
    type: "string",
    value: "DURATION",
    help: "a call starts after this time, unless a newer one of its group takes its place",
  },
  "debounce-max": { type: "string", value: "DURATION", help: "longest time that debounce puts a start off" },
  singleton: {
    type: "string",
    value: "drop|replace",
    help: "one call of a group at a time: a new one is dropped, or cancels the other and takes its place",
  },
} as const satisfies OptionSpecs;

export function readQueue(
  options: ValuesOf<typeof queueOptions> & { readonly group?: string | undefined },
): QueueOptions {
  const { priority, debounce, singleton, group } = options;
  const queueing = readQueueOptions({
    priority: priority !== undefined && /^[+-]?\d+$/.test(priority) ? Number(priority) : priority,
    expireAfter: options["expire-after"],
    debounce,
    debounceMax: options["debounce-max"],
    singleton,
    group,
  });
  if (typeof queueing !== "string") return queueOptionsOf(queueing ?? {});
  throw usageError(
    `--${queueing.replace(/^(expire|debounce)([A-Z])/, (_, first: string, next: string) => `${first}-${next.toLowerCase()}`)}`,
  );
}
