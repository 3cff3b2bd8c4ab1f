import { parseDuration, TerminalError } from "@holdfast/sdk/v1";
import { HoldfastError, nextCronOccurrence } from "@holdfast/server";

import { asRecord } from "../as-record.ts";
import type { ScheduleEntry } from "./schedule-settings.ts";

export type CronTiming = Pick<ScheduleEntry, "cron" | "zone">;

export function isSameTiming(
  one: Partial<Readonly<Record<keyof CronTiming, unknown>>> | undefined,
  other: CronTiming | undefined,
): boolean {
  return one?.cron === other?.cron && one?.zone === other?.zone;
}

/** Returns undefined if there is no later occurrence, or if this machine does not know the zone of a stored timing. */
export function nextDueAt(timing: CronTiming, after: number): number | undefined {
  try {
    return nextCronOccurrence(timing, new Date(after))?.getTime();
  } catch (error) {
    if (error instanceof HoldfastError) return undefined;
    throw error;
  }
}

/** @throws TerminalError "settings_invalid" if the engine would reject a cron expression or a zone. */
export function requireValidTimings(entries: readonly ScheduleEntry[] = []): void {
  for (const entry of entries) {
    try {
      nextCronOccurrence(entry, new Date(0));
    } catch (error) {
      if (!(error instanceof HoldfastError)) throw error;
      throw new TerminalError(
        `slipway.json: the schedule "${entry.name}" is invalid: ${timingProblem(error)}.`,
        {
          code: "settings_invalid",
          status: 400,
        },
      );
    }
  }
}

/** The engine's advice may recommend its option "every", which a scheduled command does not have. */
function timingProblem({ details, message }: HoldfastError): string {
  const { every } = asRecord(details["equivalent"]);
  if (typeof every === "string") {
    const cron = intervalAsCron(parseDuration(every) ?? 0);
    const advice =
      cron === undefined
        ? 'No expression repeats at this interval, so choose fixed times, such as "0 */6 * * *"'
        : `Use "${cron}"`;
    return `"cron" must be a cron expression, not an interval. ${advice}`;
  }
  const reason = typeof details["reason"] === "string" ? details["reason"] : message;
  return reason.includes('"every"')
    ? '"cron" cannot express this interval. Use a step that fits its field, such as "*/5 * * * *", or list fixed times'
    : reason;
}

/** Returns undefined unless the interval divides a minute, an hour or a day evenly, or is one day. */
function intervalAsCron(ms: number): string | undefined {
  const fields: readonly (readonly [step: number, size: number, cron: string])[] = [
    [ms / 1_000, 60, "STEP * * * * *"],
    [ms / 60_000, 60, "STEP * * * *"],
    [ms / 3_600_000, 24, "0 STEP * * *"],
    [ms / 86_400_000, 2, "0 0 STEP * *"],
  ];
  const field = fields.find(([step, size]) => Number.isInteger(step) && step < size && size % step === 0);
  return field?.[2].replace("STEP", field[0] === 1 ? "*" : `*/${field[0]}`);
}
