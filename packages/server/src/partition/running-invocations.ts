import type { Tables } from "@holdfast/engine";
import { placeOf, storeDamage, type CheckpointStore, type InvocationPlace } from "@holdfast/storage";

/** The number of invocations to read from the store at a time. */
const RECOVERY_PAGE = 1_000;

/** Returns the ids of the invocations that were running when the last process exited. */
export function runningInvocations(tables: Tables, store: CheckpointStore): Set<string> {
  const ids = new Set<string>();
  // Skip rows that are held in encoded form ("at rest"), because they are never running.
  for (const [id, row] of tables.invocations.loaded(() => false)) if (row?.status === "running") ids.add(id);
  let found = 0;
  let after: InvocationPlace | undefined;
  for (;;) {
    const hits = store.findInvocations({
      status: ["running"],
      order: "oldest",
      limit: RECOVERY_PAGE,
      ...(after === undefined ? {} : { after }),
    });
    for (const hit of hits) ids.add(hit.id);
    found += hits.length;
    const last = hits.at(-1);
    if (last === undefined || hits.length < RECOVERY_PAGE) break;
    after = placeOf("oldest", last.id, last.columns);
  }
  checkFound(store, found);
  return ids;
}

/**
 * Throws if the number of running invocations found differs from the store's count. The list comes from an index, and a
 * damaged index entry must not leave an invocation without an attempt.
 */
function checkFound(store: CheckpointStore, found: number): void {
  const counted = store
    .countInvocations()
    .filter(({ status }) => status === "running")
    .reduce((sum, { count }) => sum + count, 0);
  if (found === counted) return;
  throw storeDamage(
    "checkpoint.db",
    { table: "invocations" },
    `an index lists ${found} running invocations, but the stored count is ${counted}`,
  );
}
