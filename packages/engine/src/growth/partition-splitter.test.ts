import assert from "node:assert/strict";
import { test } from "node:test";

import {
  encodeMessage,
  formatInvocationId,
  MessageType,
  hashPartitionKey,
  deriveRawInvocationId,
} from "@holdfast/protocol";

import type { LogRecord, RecordBody } from "../log-record.ts";
import { evenLayout, partitionOfId, type PartitionLayout } from "../partition-placement.ts";
import type { InvocationSource } from "../rows.ts";
import { editObject } from "../rules/dispatch/object-locks.ts";
import { NEXT_RUN_ID_PROMISE } from "../rules/journal/durable-promises.ts";
import { sendToPartition } from "../rules/partitions/partition-outbox.ts";
import { StateMachine } from "../state-machine.ts";
import { documentRowKey, Tables } from "../tables/tables.ts";
import { growInMemory } from "../testing/grow-in-memory.ts";
import { bytesOf, service, workflow } from "../testing/manifest-builders.ts";
import { MemoryRows } from "../testing/memory-rows.ts";
import { World } from "../testing/test-world.ts";
import { editTablesUnlogged } from "./quiesce.ts";
import { checkpointWrites } from "./quiesced-rows.ts";

const IDS = Array.from({ length: 300 }, (_, index) => `call-${String(index).padStart(3, "0")}`);

/** Returns the stores of `count` partitions with two services. `fill` changes their tables. */
function storesOf(count: number, fill: (partition: StateMachine, number: number) => void): MemoryRows[] {
  const records: LogRecord[] = [];
  const services = [service("mail", ["send"]), workflow("order", [])];
  void new World({ services, watcher: { applied: (record) => records.push(record) } });
  return Array.from({ length: count }, (_, number) => {
    const rows = new MemoryRows();
    const partition = new StateMachine(new Tables(rows));
    for (const record of records) partition.apply(record);
    if (count > 1) partition.tables.partitions.setPlacement({ ...evenLayout(count), partition: number });
    fill(partition, number);
    rows.commit(checkpointWrites(partition.tables));
    return rows;
  });
}

function grow(old: readonly MemoryRows[], count: number): [Tables[], PartitionLayout] {
  const stores = Array.from({ length: count }, () => new MemoryRows());
  const layout = growInMemory(
    evenLayout(old.length),
    old.map((rows) => ({ rows, records: [] })),
    stores,
  );
  return [stores.map((rows) => new Tables(rows)), layout];
}

function withDocuments(keys: readonly string[]): MemoryRows[] {
  const documents = keys.map((key) => ({ key, text: key }));
  return storesOf(1, (partition) => partition.apply({ at: 0, body: { kind: "keep-documents" }, documents }));
}

function textsOf(all: readonly Tables[], key: string): Array<string | undefined> {
  return all.map(({ documents }) => documents.get(documentRowKey(key))?.text);
}

/** Each invocation is the callee of the previous one. */
function chain(): MemoryRows[] {
  return storesOf(1, (partition) => {
    let source: InvocationSource = { kind: "ingress", id: "alice" };
    for (const id of IDS) {
      const body: RecordBody = {
        kind: "invoke",
        id,
        target: { service: "mail", handler: "send", key: "", kind: "plain" },
        input: encodeMessage({ type: MessageType.Input, headers: [], value: bytesOf("") }),
        inputHash: 0,
        idempotencyKey: undefined,
        startAt: 2_000_000,
        source,
      };
      assert.ok(partition.apply({ at: 0, body }).outcome.ok);
      source = { kind: "invocation", id };
    }
  });
}

for (const key of ["stream-tokens/secret", "incident-cursors/failed-undos"])
  test(`every new partition gets the document ${key}`, () => {
    const [all] = grow(withDocuments([key]), 3);
    assert.deepEqual(textsOf(all, key), [key, key, key]);
  });

test("the incidents of one partition become the incidents of the installation", () => {
  const [all] = grow(withDocuments(["incidents/1"]), 2);
  assert.deepEqual(textsOf(all, "incidents/1"), ["incidents/1", undefined]);
  assert.deepEqual(textsOf(all, "merged-incidents/1"), ["incidents/1", undefined]);
});

test("the link of a bulk action follows its invocation", () => {
  const ids = ["a", "b", "c", "d", "e", "f"].map((key) =>
    formatInvocationId(deriveRawInvocationId(hashPartitionKey(key), new Uint8Array(16))),
  );
  const [all, layout] = grow(withDocuments(ids.map((id) => `audit-links/${id}/entry`)), 4);
  const owners = ids.map((id) => partitionOfId(layout, id));
  assert.ok(new Set(owners).size > 1);
  assert.deepEqual(
    ids.map((id) => textsOf(all, `audit-links/${id}/entry`).findIndex((text) => text !== undefined)),
    owners,
  );
});

test("every callee of a long chain keeps its principal and its caller's target", () => {
  const [all] = grow(chain(), 2);
  for (const id of IDS.slice(1)) {
    const [{ extras }] = all.flatMap(({ invocations }) => invocations.get(id) ?? []);
    assert.deepEqual(extras, { principal: "alice", caller: { service: "mail", key: "", handler: "send" } });
  }
});

test("the new partitions accept events although the old outboxes were full", () => {
  const old = storesOf(2, ({ tables }) => (tables.events.editLog().isBusy = true));
  const [all] = grow(old, 4);
  assert.ok(all.every(({ events }) => events.log.isBusy !== true));
});

test("growth is rejected while an event is on its way to a workflow whose ID is reserved", () => {
  const target = { service: "order", handler: "run", key: "k", kind: "run" } as const;
  const old = storesOf(2, ({ tables }, number) =>
    editTablesUnlogged(tables, (context) => {
      const bytes = bytesOf("1");
      const event = { name: "placed", key: "k" };
      const promise = { result: { kind: "value", value: bytes } as const, settledAt: 1, waiters: [] };
      if (number === 0) editObject(tables, target).promises = new Map([[NEXT_RUN_ID_PROMISE, promise]]);
      else
        sendToPartition(context, 0, { kind: "emit", event, bytes, starts: [{ id: "unreserved", target }] });
    }),
  );
  assert.throws(() => grow(old, 4), { message: "A workflow is still being sent to partition 0" });
});

test("no new partition repeats the version of deleted state", () => {
  const patch = (partition: StateMachine, names: readonly string[]) => {
    const entries = names.map((name) => [name, bytesOf("1")] as const);
    const body = { kind: "patch-state", service: "order", key: "ada", expectedVersion: -1, entries } as const;
    return partition.apply({ at: 0, body }).outcome;
  };
  const old = storesOf(1, (partition) => {
    for (const names of [["a"], ["b"], []]) patch(partition, names);
  });
  for (const tables of grow(old, 3)[0])
    assert.deepEqual(patch(new StateMachine(tables), ["a"]), { ok: true, detail: { version: 3 } });
});
