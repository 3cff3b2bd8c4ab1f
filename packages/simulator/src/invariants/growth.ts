/** PAR-7: A growth keeps every invocation, journal and object state, including the calls that were still in an outbox. */

import {
  decodePartitionMessage,
  partitionOfId,
  routeToPartition,
  callRoutingKey,
  splitObjectRowKey,
  Tables,
  type PartitionLayout,
  type StoreReader,
} from "@holdfast/engine";

import { isSameEntry } from "./entries.ts";
import type { MonitoredPartition } from "./remote-calls.ts";
import { isSameValue } from "./same-value.ts";

export function checkGrowth(
  old: readonly MonitoredPartition[],
  layout: PartitionLayout,
  rows: readonly StoreReader[],
): void {
  const grown = rows.map((each) => new Tables(each));
  const ownerOf = (id: string): Tables | undefined => grown[partitionOfId(layout, id) ?? 0];
  for (const side of old) {
    const { tables } = side.durable;
    for (const [id, row] of tables.invocations.all()) {
      // A call in an outbox can replace an invocation that was stopped before its first attempt.
      if (row.attempt === 0 && (row.idempotencyKey !== undefined || row.target.kind === "run")) continue;
      const kept = ownerOf(id)?.invocations.get(id);
      const journal = (kept && ownerOf(id)?.journal(kept)) ?? [];
      const copies = grown.filter(({ invocations }) => invocations.get(id) !== undefined).length;
      const isKept = tables
        .journal(row)
        .every((entry, index) => journal[index] !== undefined && isSameEntry(entry, journal[index]));
      side.checker.holds(
        "PAR-7",
        kept !== undefined &&
          copies === 1 &&
          isKept &&
          (row.result === undefined || isSameValue(row.result, kept.result)),
        () =>
          `after the growth, ${id} exists ${copies} times, and its owner has ${journal.length} of ${row.journalLength} entries`,
      );
    }
    for (const [key, { state }] of tables.objects.all()) {
      const owner = grown[routeToPartition(layout, callRoutingKey(layout, splitObjectRowKey(key)) ?? "")];
      const isKept = isSameValue(state, owner?.objects.get(key)?.state ?? new Map());
      side.checker.holds("PAR-7", isKept, () => `the growth changed the state of ${JSON.stringify(key)}`);
    }
    for (const id of callsInFlight(side, old))
      side.checker.holds(
        "PAR-7",
        ownerOf(id)?.invocations.get(id) !== undefined,
        () => `the growth lost the call ${id}`,
      );
  }
}

/** Returns the IDs of the calls that their receivers have not applied. A workflow run can get another ID. */
function* callsInFlight(
  { partition, durable }: MonitoredPartition,
  all: readonly MonitoredPartition[],
): Generator<string, void, void> {
  const { partitions } = durable.tables;
  for (const to of partitions.others) {
    const received = all[to]?.durable.tables.partitions.link(partition).received ?? 0;
    for (let number = received + 1; number < partitions.link(to).tail; number++) {
      const message = decodePartitionMessage(partitions.message(to, number));
      if (message.kind === "invoke" && message.target.kind !== "run") yield message.id;
    }
  }
}
