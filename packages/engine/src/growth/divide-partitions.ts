/**
 * Divides stopped partitions into more partitions. The new count is a multiple of the old one, so each new partition takes
 * its rows from exactly one old partition. The numbers in the keys of timers, lists and streams therefore stay unique, and
 * journals are copied unchanged. See docs/internals/decisions/partitions.md.
 */

import { must } from "../assert.ts";
import { verifyTables } from "../check/check-tables.ts";
import {
  evenLayout,
  PARTITIONS_MAX,
  type PartitionLayout,
  type OwnPartition,
} from "../partition-placement.ts";
import type { HandlerTarget } from "../rows.ts";
import { scheduleDeadlockProbe } from "../rules/calls/callee-wait-state.ts";
import { callGroupKey } from "../rules/dispatch/call-groups.ts";
import { startAttempt } from "../rules/dispatch/next-attempt.ts";
import { editBucket } from "../rules/limits/limit-buckets.ts";
import { resolveQueueOptions } from "../rules/limits/limit-rules.ts";
import { scheduleRateTimer } from "../rules/limits/rate-limits.ts";
import { StateMachine } from "../state-machine.ts";
import type { CheckpointWrite } from "../tables/packed-writes.ts";
import type { StoreReader } from "../tables/table.ts";
import { Tables, SERVICE_RULE_ROOT } from "../tables/tables.ts";
import { GrowthError } from "./growth-error.ts";
import { PartitionSplitter, type RepartitionRebuiltRows } from "./partition-splitter.ts";
import { editTablesUnlogged, drainPartitionsOffline } from "./quiesce.ts";
import { checkpointWrites, QuiescedPartitionRows } from "./quiesced-rows.ts";

/** The limits of the rows that are in memory between two commits. */
const BATCH_ROWS = 20_000;
const BATCH_BYTES = 32 * 1024 * 1024;

/** A checkpoint, and its tables after the records that follow it have been applied. */
export type ReplayedPartition = { readonly rows: StoreReader; readonly tables: Tables };

/** The writes for each new partition. The caller must commit them before it resumes the generator. */
export type RepartitionWrites = ReadonlyMap<number, Iterable<CheckpointWrite>>;

export function validateRepartition(from: number, count: number): void {
  if (Number.isInteger(count / from) && count > from && count <= PARTITIONS_MAX) return;
  throw new GrowthError(
    `Cannot grow from ${from} to ${count} partitions`,
    `Specify a multiple of ${from} that is greater than ${from} and at most ${PARTITIONS_MAX}.`,
  );
}

/** Yields the writes that fill the empty `targets`, verifies them, and returns their layout. Never writes to the old stores. */
export function* dividePartitions(
  old: PartitionLayout,
  sources: readonly ReplayedPartition[],
  targets: readonly StoreReader[],
): Generator<RepartitionWrites, PartitionLayout, void> {
  validateRepartition(old.count, targets.length);
  // Data that already has partitions rejects the same calls before and after the growth.
  if (old.count === 1) for (const { tables } of sources) requireNoGroupRules(tables);
  drainPartitionsOffline(
    sources.map(({ tables }) => tables),
    old,
  );
  const exceptions: Record<string, number> = {};
  const even = evenLayout(targets.length, old.pinned);
  const splits = sources.map(({ rows, tables }, partition) => {
    return new PartitionSplitter({
      tables,
      rows: new QuiescedPartitionRows(rows, tables),
      partition,
      oldCount: old.count,
      layout: { ...even, exceptions },
    });
  });
  for (const split of splits) yield* inBatches(split.writes());
  const layout = Object.keys(exceptions).length === 0 ? even : { ...even, exceptions };
  for (const [partition, target] of targets.entries()) {
    const rebuilt = must(splits[partition % old.count], "split").rebuiltIn(partition);
    yield* rebuild(target, { ...layout, partition }, rebuilt);
    const [found] = verifyTables(new Tables(target)).problems;
    if (found !== undefined)
      throw new GrowthError(
        `The new partition ${partition} would be inconsistent: ${found.subject} ${found.problem}`,
        "Run holdfast doctor to check the data. If it finds no problem, report this as a bug.",
      );
  }
  return layout;
}

function* inBatches(
  writes: Iterable<readonly [partition: number, write: CheckpointWrite]>,
): Generator<RepartitionWrites, void, void> {
  let batches = new Map<number, CheckpointWrite[]>();
  let [rows, bytes] = [0, 0];
  for (const [to, write] of writes) {
    if (!batches.has(to)) batches.set(to, []);
    batches.get(to)?.push(write);
    bytes += write.value?.length ?? 0;
    if (++rows < BATCH_ROWS && bytes < BATCH_BYTES) continue;
    yield batches;
    batches = new Map();
    [rows, bytes] = [0, 0];
  }
  yield batches;
}

/** Admits the running and waiting invocations again, in order, which rebuilds the limit queues and the backlog. */
function* rebuild(
  target: StoreReader,
  placement: OwnPartition,
  { debts, admitted, ending, inFlightSlots, pendingCounts }: RepartitionRebuiltRows,
): Generator<RepartitionWrites, void, void> {
  const tables = new Tables(target);
  function* commit(): Generator<RepartitionWrites, void, void> {
    yield new Map([[placement.partition, checkpointWrites(tables)]]);
    tables.thaw();
  }
  const partition = new StateMachine(tables);
  partition.apply({ at: 0, body: { kind: "set-placement", placement } });
  for (const [bucket, debt] of debts)
    editTablesUnlogged(tables, (context) => {
      editBucket(tables, bucket).debt = debt;
      scheduleRateTimer(context, bucket);
    });
  if (pendingCounts !== undefined) editBucket(tables, SERVICE_RULE_ROOT).pendingCounts = pendingCounts;
  for (const [bucket, count] of inFlightSlots) editBucket(tables, bucket).running = count;
  // Sort, because the order in which the rows were read depends on the last checkpoint.
  for (const id of ending.toSorted())
    editTablesUnlogged(tables, (context) => scheduleDeadlockProbe(context, tables.invocations.edit(id)));
  for (const { id } of admitted.toSorted(
    (a, b) => a.rank - b.rank || b.priority - a.priority || a.seq - b.seq || (a.id < b.id ? -1 : 1),
  )) {
    editTablesUnlogged(tables, (context) => startAttempt(context, tables.invocations.edit(id)));
    // An empty record sets the timers that every record checks at its end.
    partition.apply({ at: 0, body: { kind: "keep-documents" } });
    if (tables.dirtyCount >= BATCH_ROWS) yield* commit();
  }
  yield* commit();
}

// Rejects the rules under which `rejectSplitCallGroup` would fail calls that work with one partition.

function requireNoGroupRules(tables: Tables): void {
  const names: string[] = [];
  for (const { manifest } of tables.services.values())
    for (const { name: handler, kind } of manifest.handlers) {
      const target: HandlerTarget = { service: manifest.name, handler, kind, key: "" };
      const queueing = kind === "plain" ? resolveQueueOptions(tables, target, undefined) : undefined;
      if (queueing !== undefined && callGroupKey({ target, extras: { queueing } }) !== undefined)
        names.push(`${manifest.name}/${handler}`);
    }
  if (names.length === 0) return;
  throw new GrowthError(
    `A debounce or singleton rule applies to ${names.join(", ")}. With several partitions, calls under such a rule are rejected if they have an idempotency key but no scope`,
    "Start the server, remove these rules, and repeat the command. Set them again afterwards if every call with an idempotency key also has a scope.",
  );
}
