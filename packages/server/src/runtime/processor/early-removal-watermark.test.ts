import assert from "node:assert/strict";
import { test } from "node:test";

import { Tables, type RecordBody } from "@holdfast/engine";

import { service } from "../../../../engine/src/testing/manifest-builders.ts";
import { MemoryRows } from "../../../../engine/src/testing/memory-rows.ts";
import { World } from "../../../../engine/src/testing/test-world.ts";
import { withEarlyRemovalWatermark } from "./early-removal-watermark.ts";

test("the watermark of an early removal is found without reading the invocation's result", () => {
  const world = new World({ services: [service("mail", ["send"])], monitored: false });
  const id = world.invoke("mail/send");
  world.attempt(id).return("sent");
  const completedAt = world.tables.invocations.get(id)?.completedAt;
  const rows = new MemoryRows();
  world.tables.freeze();
  world.tables.encodeFrozen(Infinity);
  rows.commit(world.tables.frozenWrites());

  const removals: readonly RecordBody[] = [
    { kind: "purge", id, journalOnly: false },
    { kind: "expire", ids: [id], budget: true },
  ];
  for (const body of removals) {
    const tables = new Tables(rows);
    const [watermark] = withEarlyRemovalWatermark(tables, body, undefined, true) ?? [];
    assert.match(watermark?.text ?? "", new RegExp(`"completedAt":${completedAt}\\b`));
    assert.equal(tables.invocations.isLoaded(id), false);
  }
});
