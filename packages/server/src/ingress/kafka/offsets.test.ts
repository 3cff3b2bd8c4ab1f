import assert from "node:assert/strict";
import { it } from "node:test";

import { documentRowKey } from "@holdfast/engine";

import { loadKafkaOffsets } from "./offsets.ts";
import { consumerConfig } from "./properties.ts";
import { KafkaDispatcher } from "./record-dispatcher.ts";
import { KAFKA_FAILURES_MAX, kafkaProgressDocs, START_OFFSETS_KEY } from "./stored-documents.ts";

/** The previous subscription stopped at offset 2 of two partitions. The topic now has three. */
function prepare(topicId, committed, recordsBeforeCrash = -1, metadata = null) {
  const documents = new Map();
  const store = ({ key, text }) => documents.set(documentRowKey(key), { text });
  const { start, failures } = kafkaProgressDocs("sub_1");
  store(start.change(START_OFFSETS_KEY, { final: { topicId: "t", offsets: ["2", "2"], isCommitted: true } }));
  let records = 0;
  const engine = {
    tables: { documents },
    now: () => 0,
    whenDurable: (done) => done(),
    propose(_body, changes) {
      if (records++ === recordsBeforeCrash) throw new Error("crash");
      for (const change of changes) store(change);
      return Promise.resolve({ ok: true });
    },
  };
  const consumption = consumerConfig({ "group.id": "g" });
  const parts = { engine, subscription: { id: "sub_1", topic: "orders" }, onFailure() {} };
  const session = {
    ...parts,
    client: {
      committed: async () => committed.map((offset) => ({ offset, metadata })),
      availableOffsets: async (_layout, _at, partitions) => new Map(partitions.map((each) => [each, 0n])),
    },
    layout: { id: topicId, leaders: [1, 1, 1] },
    delivery: new KafkaDispatcher(parts, consumption),
    signal: new AbortController().signal,
  };
  const stored = () =>
    Array.from({ length: KAFKA_FAILURES_MAX }, (_, name) => failures.get(engine.tables, name) ?? []);
  return {
    load: () => loadKafkaOffsets(session, consumption, () => false),
    failedPartitions: () =>
      new Set(
        stored()
          .flat()
          .map(({ partition }) => partition),
      ),
  };
}

for (const recordsBeforeCrash of [0, 1, 2, 3])
  it(`follows the group only backward and reports both changes, with a crash at record ${recordsBeforeCrash}`, async () => {
    const { load, failedPartitions } = prepare("t", [5n, 1n, 7n], recordsBeforeCrash);
    await assert.rejects(load(), /crash/);
    assert.deepEqual([await load(), failedPartitions()], [[2n, 1n, 0n], new Set([0, 1])]);
  });

it("reports nothing if the group's offsets are unchanged or have expired", async () => {
  const { load, failedPartitions } = prepare("t", [2n, -1n, -1n]);
  assert.deepEqual([await load(), failedPartitions()], [[2n, 2n, 0n], new Set()]);
});

it("reads a recreated topic from its start, whatever offsets the group has", async () => {
  const { load, failedPartitions } = prepare("new", [4n, 1n, 7n]);
  assert.deepEqual([await load(), failedPartitions()], [[0n, 0n, 0n], new Set([0, 1])]);
});

it("repeats a reset of the group if a restore has undone it, although its own commits have moved the group on", async () => {
  const { load } = prepare("t", [2n, 9n, -1n], -1, "holdfast/sub_1/1");
  assert.deepEqual(await load(), [1n, 1n, 0n]);
});
