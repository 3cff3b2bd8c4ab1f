/** Logs the warnings of stored schedules at startup, so that an operator sees them without inspecting each schedule. */

import { scheduleSettings, type Tables } from "@holdfast/engine";

import { namedWarning, newValueRejection, scheduleWarnings } from "./schedule-review.ts";

const LOGGED_MAX = 10;
/**
 * The number of schedules to check before the scan first yields, so that a small program's warnings are logged before the
 * engine opens.
 */
const IMMEDIATE_MAX = 100;

type Source = { readonly tables: Tables; pause(): Promise<void> | undefined };

/**
 * Logs the warnings of schedules that are declared in code or that have a value that is no longer accepted. The warnings of
 * other schedules were already shown when those schedules were created. The scan yields to other work and stops when it is
 * disposed.
 */
export function warnOfStoredSchedules(engine: Source, warn: (message: string) => void): AsyncDisposable {
  let isStopped = false;
  const scan = async (): Promise<void> => {
    let [checked, found] = [0, 0];
    for (const row of engine.tables.schedules.all()) {
      const settings = scheduleSettings(row);
      const isCovered = row.declared !== undefined || newValueRejection(settings, () => []) !== undefined;
      const warnings = isCovered && row.ended === undefined ? scheduleWarnings(settings) : [];
      if (warnings.length > 0 && ++found <= LOGGED_MAX)
        for (const warning of warnings) warn(namedWarning(row.name, warning));
      const pause = ++checked < IMMEDIATE_MAX ? undefined : engine.pause();
      if (pause !== undefined) await pause;
      if (isStopped) return;
    }
    if (found > LOGGED_MAX)
      warn(`${found - LOGGED_MAX} more schedules have warnings. To find them, run: holdfast schedules list`);
  };
  const done = scan().catch((error: unknown) => {
    if (!isStopped) warn(`The stored schedules could not be checked: ${String(error)}`);
  });
  return {
    async [Symbol.asyncDispose]() {
      isStopped = true;
      await done;
    },
  };
}
