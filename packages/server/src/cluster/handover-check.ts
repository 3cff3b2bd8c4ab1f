/** Checks the shared log before a leader resigns, because only the leader is certain to have the data for a repair. */

import { reasonOf } from "@holdfast/protocol";

import type { Clock } from "../base/clock.ts";

/** The timeout of the check for a voluntary handover, and for a leader that is stopping or unfit, in ms. */
const [CHECK_MS, URGENT_CHECK_MS] = [10_000, 3_000];
/** How long a handover waits for a repair, and the polling interval, in ms. */
const [REPAIR_MS, POLL_MS] = [15_000, 100];

/** The reason why the next leader might lack acknowledged work. */
export type HandoverRisk = { readonly code: "incomplete" | "unverified"; readonly message: string };

/** Returns undefined if the log is complete, or was repaired in time. Never rejects. */
export async function checkBeforeHandover(
  clock: Clock,
  repair: { readonly isIncomplete: boolean },
  check: () => Promise<void>,
  isUrgent: boolean,
): Promise<HandoverRisk | undefined> {
  const timeout = Promise.withResolvers<string>();
  const cancel = clock.after(isUrgent ? URGENT_CHECK_MS : CHECK_MS, () =>
    timeout.resolve("the check timed out"),
  );
  const failure = await Promise.race([check().then(() => undefined, reasonOf), timeout.promise]);
  cancel();
  const deadline = clock.elapsed() + REPAIR_MS;
  while (repair.isIncomplete && clock.elapsed() < deadline)
    await new Promise<void>((resolve) => void clock.after(POLL_MS, resolve));
  if (repair.isIncomplete)
    return { code: "incomplete", message: "The shared log is incomplete, and has not been repaired yet" };
  if (failure === undefined) return undefined;
  return {
    code: "unverified",
    message: `The leader cannot verify that the shared log is complete: ${failure}`,
  };
}
