/** Checks the shared log before a leader resigns, because only the leader is certain to have the data for a repair. */

import type { Clock } from "../base/clock.ts";

/** How long a handover waits for the check and for a repair, and the polling interval, in ms. */
const [CHECK_MS, REPAIR_MS, POLL_MS] = [3_000, 15_000, 100];

/**
 * Returns false if the log has lost data and is not repaired in time. A check without a result does not block the handover,
 * because an outage must not keep a server from stopping.
 */
export async function checkBeforeHandover(
  clock: Clock,
  repair: { readonly isIncomplete: boolean },
  check: () => Promise<void>,
): Promise<boolean> {
  const timeout = Promise.withResolvers<void>();
  await Promise.race([check(), timeout.promise]).finally(clock.after(CHECK_MS, timeout.resolve));
  const deadline = clock.elapsed() + REPAIR_MS;
  while (repair.isIncomplete && clock.elapsed() < deadline)
    await new Promise<void>((resolve) => void clock.after(POLL_MS, resolve));
  return !repair.isIncomplete;
}
