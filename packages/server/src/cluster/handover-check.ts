/** Checks the shared log before a leader resigns, because only the leader is certain to have the data for a repair. */

import { describeError } from "@holdfast/protocol";

import type { Clock } from "../base/index.ts";

/** The timeout of the check for a voluntary handover, and for a leader that is stopping or unfit, in ms. */
const [CHECK_MS, URGENT_CHECK_MS] = [10_000, 3_000];
/** How long a handover waits for a repair, and the polling interval, in ms. */
const [REPAIR_MS, POLL_MS] = [15_000, 100];
/** The timeout of the local checkpoint, in ms. */
const SAVE_MS = 5_000;

/** The reason why the next leader might lack acknowledged work. */
export type HandoverRisk = { readonly code: "incomplete" | "unverified"; readonly message: string };

type CheckedTerm = {
  readonly log: { readonly isLeading: boolean };
  readonly repair: { readonly isIncomplete: boolean };
};

/** Returns undefined if the log is complete, or was repaired in time. Never rejects. */
export async function checkLogBeforeHandover(
  clock: Clock,
  { log, repair }: CheckedTerm,
  check: () => Promise<void>,
  isUrgent: boolean,
  saveLocally: () => Promise<void>,
): Promise<HandoverRisk | undefined> {
  const failure = await failureOf(clock, isUrgent ? URGENT_CHECK_MS : CHECK_MS, check);
  const deadline = clock.elapsed() + REPAIR_MS;
  // Unless the check confirms the log, work that is newer than the local checkpoint may be only in memory. A process manager
  // can kill this server during the wait, so save it first.
  if (repair.isIncomplete || failure !== undefined) await failureOf(clock, SAVE_MS, saveLocally);
  while (log.isLeading && repair.isIncomplete && clock.elapsed() < deadline)
    await new Promise<void>((resolve) => void clock.after(POLL_MS, resolve));
  if (repair.isIncomplete) {
    // A former leader cannot recognize its successor's checkpoints, so it cannot distinguish a trim from a loss.
    if (!log.isLeading)
      return {
        code: "unverified",
        message: "This server stopped leading before it could verify that the shared log is complete",
      };
    // This also saves the work that was accepted during the wait.
    const unsaved = await failureOf(clock, SAVE_MS, saveLocally);
    const recovery =
      unsaved === undefined
        ? "This server has saved the state in its data directory. If it stops, fix the cause of the failed repair, and start it before the other servers"
        : `This server could not save the state in its data directory: ${unsaved}. If it stops, you may have to restore a backup`;
    return {
      code: "incomplete",
      message: `The shared log is incomplete, and has not been repaired yet. ${recovery}`,
    };
  }
  if (failure === undefined) return undefined;
  return {
    code: "unverified",
    message: `The leader cannot verify that the shared log is complete: ${failure}`,
  };
}

function failureOf(clock: Clock, ms: number, operation: () => Promise<void>): Promise<string | undefined> {
  const timeout = Promise.withResolvers<string>();
  const cancel = clock.after(ms, () => timeout.resolve("the operation timed out"));
  return Promise.race([operation().then(() => undefined, describeError), timeout.promise]).finally(cancel);
}
