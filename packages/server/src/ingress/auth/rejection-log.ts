/**
 * Logs the reasons for rejecting tokens. Callers are never told these reasons. Each reason is logged at most once per
 * period, however many tokens are invalid.
 */

const PERIOD_MS = 60_000;

/** `elapsed` is a monotonic clock, in ms. The reasons come from a short list, and never quote the token. */
export function createRejectionLog(
  elapsed: () => number,
  onWarning: (message: string) => void,
): (reason: string) => void {
  const reportedAt = new Map<string, number>();
  return (reason) => {
    const now = elapsed();
    if (now - (reportedAt.get(reason) ?? Number.NEGATIVE_INFINITY) < PERIOD_MS) return;
    reportedAt.set(reason, now);
    onWarning(`rejected a caller's token with 401: ${reason}`);
  };
}
