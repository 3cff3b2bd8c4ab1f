import { DEFAULT_SETTINGS } from "../model/app-settings.ts";
import { parsePlan } from "../model/plan.ts";
import type { Machine } from "./machine.ts";

/**
 * Waits for the requests at versions that `next` replaces, for as long as its setting `drain` allows. Returns what has come of it, for
 * people. After a crash the time begins again.
 */
export async function awaitRequests(
  { database }: Machine,
  next: string,
  signal: AbortSignal,
  wait: (signal: AbortSignal) => Promise<void>,
): Promise<string> {
  const row = await database.read
    .selectFrom("deployment")
    .select("plan")
    .where("id", "=", next)
    .executeTakeFirst();
  const { drainMs } = parsePlan(row?.plan ?? null)?.settings ?? DEFAULT_SETTINGS;
  const limit = AbortSignal.timeout(drainMs);
  try {
    await wait(AbortSignal.any([signal, limit]));
    return "none is open";
  } catch (error) {
    if (signal.aborted || !limit.aborted) throw error;
    return `their ${drainMs / 1_000} s are over ("drain" in slipway.json): what is still open is cut off`;
  }
}
