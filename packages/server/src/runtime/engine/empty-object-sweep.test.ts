import assert from "node:assert/strict";
import { test } from "node:test";

import { StateMachine, Tables, type RecordBody } from "@holdfast/engine";
import { editObject } from "@holdfast/engine/internals";

import { MemoryRows } from "../../../../engine/src/testing/memory-rows.ts";
import { EmptyObjectSweep } from "./empty-object-sweep.ts";

test("the empty rows of an earlier release are removed in bounded runs, also after a rejected record", async () => {
  const tables = new Tables(new MemoryRows());
  const machine = new StateMachine(tables);
  const apply = (body: RecordBody) => machine.apply({ at: 1, body }).outcome;
  const { settings } = tables;
  apply({ kind: "engine-started", epoch: 1, settings: { ...settings, edition: 8 } });
  for (let key = 0; key < 10_500; key++)
    editObject(tables, { service: "cart", key: String(key) }).stateVersion = 2;
  editObject(tables, { service: "cart", key: "999" }).state = new Map([["item", new Uint8Array(1)]]);
  const sizes: number[] = [];
  const sweep = new EmptyObjectSweep({
    tables,
    pause: async () => {},
    propose: async (body) => {
      if (sizes.push(body.keys.length) === 2) throw new Error("overloaded");
      return apply(body);
    },
  });
  const rowsAfterRun = async () => {
    await sweep.run();
    return [...tables.objects.all()].length;
  };
  assert.equal(await rowsAfterRun(), 10_500, "older servers could not read the record");

  apply({ kind: "engine-started", epoch: 2, settings });
  await assert.rejects(sweep.run(), /overloaded/);
  assert.deepEqual([await rowsAfterRun(), await rowsAfterRun()], [300, 1]);
  assert.equal(Math.max(...sizes.splice(0)), 200);

  apply({ kind: "engine-started", epoch: 3, settings });
  await sweep.run();
  assert.deepEqual(sizes, []);
});
