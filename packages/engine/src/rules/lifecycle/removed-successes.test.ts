import assert from "node:assert/strict";
import { test } from "node:test";

import { decodePartitionMetaRow, encodePartitionMetaRow } from "../../codec/row-codec.ts";
import { object } from "../../testing/manifest-builders.ts";
import { World } from "../../testing/test-world.ts";
import { mayHaveRemovedSuccessSince } from "./removed-successes.ts";

/** Purges a call that has just succeeded. */
function purgeSuccess(w: World): void {
  const id = w.invoke("cart/ada/add");
  w.attempt(id).return("added");
  w.must({ kind: "purge", id, journalOnly: false });
}

function isDoubtfulSince(w: World, time: number): boolean[] {
  return [time, time + 1].map((each) => mayHaveRemovedSuccessSince(w.tables, "cart", each));
}

test("the completion time of a removed success is stored", () => {
  const w = new World({ services: [object("cart", ["add"])] });
  purgeSuccess(w);
  const { meta } = w.tables;
  assert.deepEqual(isDoubtfulSince(w, meta.now), [true, false]);
  assert.deepEqual(decodePartitionMetaRow(encodePartitionMetaRow(meta)), meta);
});

test("format 10 stores no removal, and its upgrade assumes that expired calls were removed", () => {
  const w = new World({ services: [object("cart", ["add"])], settings: { edition: 9 } });
  w.advance(2 * w.tables.settings.journalRetentionMs);
  purgeSuccess(w);
  assert.equal(w.tables.meta.removedSuccesses, undefined);
  w.must({ kind: "engine-started", epoch: 2, settings: { ...w.tables.settings, edition: 10 } });
  const { meta, settings } = w.tables;
  assert.deepEqual(isDoubtfulSince(w, meta.now - settings.journalRetentionMs), [true, false]);
});
