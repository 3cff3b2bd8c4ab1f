/** Recounts the running and waiting invocations of each bucket from the invocation rows, to verify the bucket rows. */
import type { Invocation } from "../rows.ts";
import { isInBacklog } from "../rules/backlog.ts";
import { bucketPath, heldSlotBuckets } from "../rules/limit-buckets.ts";
import { queuePosition } from "../rules/limit-queues.ts";
import { HANDLERS_BUCKET, ROOT_BUCKET, type Tables } from "../tables/tables.ts";

type Count = { running: number; waiting: number; promised: number };

const NONE: Readonly<Count> = { running: 0, waiting: 0, promised: 0 };

export class BucketCounts {
  /**
   * The recomputed counts by bucket. The root buckets are always included, because a slot that leaks in any descendant also
   * shows up in their counts.
   */
  readonly #counts = new Map([ROOT_BUCKET, HANDLERS_BUCKET].map((bucket) => [bucket, { ...NONE }]));

  add(row: Readonly<Invocation>): void {
    this.#count(heldSlotBuckets(row), "running");
    if (isInBacklog(row)) this.#count(heldSlotBuckets(row), "promised");
    if (row.status !== "ready" || row.inboxSeq === 0) return;
    this.#count(bucketPath(queuePosition(row).bucket), "waiting");
    if (row.hasSlot) this.#count(heldSlotBuckets(row), "promised");
    else this.#count(bucketPath(row.extras?.claim?.bucket), "waiting");
  }

  #count(buckets: readonly string[], what: keyof Count): void {
    for (const bucket of buckets) {
      const count = this.#counts.get(bucket) ?? { ...NONE };
      count[what] += 1;
      this.#counts.set(bucket, count);
    }
  }

  /** Yields the buckets whose stored counts differ from the recount. */
  *wrongIn(tables: Tables): Generator<string, void, undefined> {
    for (const [bucket, { running, waiting, promised }] of this.#counts) {
      const row = tables.buckets.get(bucket) ?? NONE;
      if (row.running !== running || row.waiting !== waiting || row.promised !== promised) yield bucket;
    }
  }
}
