import assert from "node:assert/strict";
import { it } from "node:test";

import { documentKey } from "@holdfast/engine";

import { Delivery } from "./delivery.ts";
import { loadPositions } from "./positions.ts";
import { consumptionOf } from "./properties.ts";
import { FAILURES_KEPT, progressOf, START } from "./stored.ts";

for (const recordsBeforeCrash of [0, 1, 2])
  it(`reports the changed offsets of an old and an added partition after a crash at record ${recordsBeforeCrash}`, async () => {
    const documents = new Map();
    const store = ({ key, text }) => documents.set(documentKey(key), { text });
    const { start, failures } = progressOf("sub_1");
    store(start.change(START, { final: { topicId: "t", offsets: ["2"], isCommitted: true } }));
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
    const consumption = consumptionOf({ "group.id": "g" });
    const parts = { engine, subscription: { id: "sub_1", topic: "orders" }, onFailure() {} };
    const session = {
      ...parts,
      client: { committed: async () => [5n, 7n], offsets: async () => [0n, 0n] },
      layout: { id: "t", leaders: [1, 1] },
      delivery: new Delivery(parts, consumption),
      signal: new AbortController().signal,
    };
    const load = () => loadPositions(session, consumption, () => false);
    await assert.rejects(load(), /crash/);
    assert.deepEqual(await load(), [5n, 7n]);
    const stored = Array.from(
      { length: FAILURES_KEPT },
      (_, name) => failures.get(engine.tables, name) ?? [],
    );
    assert.deepEqual(new Set(stored.flat().map(({ partition }) => partition)), new Set([0, 1]));
  });

it("reports no changed offset if retention advances while an added partition starts", async () => {
  const documents = new Map();
  const store = ({ key, text }) => documents.set(documentKey(key), { text });
  const { start, failures } = progressOf("sub_1");
  store(start.change(START, { final: { topicId: "t", offsets: ["2"], isCommitted: true } }));
  const engine = {
    tables: { documents },
    now: () => 0,
    whenDurable: (done) => done(),
    propose(_body, changes) {
      for (const change of changes) store(change);
      return Promise.resolve({ ok: true });
    },
  };
  const consumption = consumptionOf({ "group.id": "g" });
  const parts = { engine, subscription: { id: "sub_1", topic: "orders" }, onFailure() {} };
  let earliest = 0n;
  const session = {
    ...parts,
    client: { committed: async () => [2n, -1n], offsets: async () => [0n, earliest++] },
    layout: { id: "t", leaders: [1, 1] },
    delivery: new Delivery(parts, consumption),
    signal: new AbortController().signal,
  };
  assert.deepEqual(await loadPositions(session, consumption, () => false), [2n, 0n]);
  const stored = Array.from({ length: FAILURES_KEPT }, (_, name) => failures.get(engine.tables, name) ?? []);
  assert.deepEqual(stored.flat(), []);
});
