/** Implements `SharedLogStore.hasGaps` for backends that must count their entries. */

/**
 * The maximum number of entries that one request counts. A leader verifies a slow append over the same connection, so a long
 * request would delay its heartbeats.
 */
const COUNTED_MAX = 5_000;

/**
 * `count` takes the first `limit` entries at or after `from`, in one snapshot. It returns their number, their lowest position
 * and their highest position. Consecutive requests overlap by one entry, so a concurrent trim does not look like a gap.
 */
export async function scanForGaps(
  count: (from: number, limit: number) => Promise<readonly unknown[] | undefined>,
): Promise<boolean> {
  for (let from = 0; ;) {
    const [found = 0, first = 0, last = 0] = ((await count(from, COUNTED_MAX)) ?? []).map(Number);
    if (found > 0 && found <= last - first) return true;
    if (found < COUNTED_MAX) return false;
    from = last;
  }
}
