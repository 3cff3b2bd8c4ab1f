import assert from "node:assert/strict";
import { test } from "node:test";

import { addJournalFeatures } from "./journal-features.ts";
import { encodeMessage } from "./message-codec.ts";
import { MessageType } from "./message.ts";

function featuresOf(...commands) {
  const start = {};
  const input = { type: MessageType.Input, body: new Uint8Array() };
  const entries = commands.map((command) => ({ type: command.type, body: encodeMessage(command) }));
  addJournalFeatures(start, [input, ...entries]);
  return start;
}

test("only a read with the mark counts as fetched", () => {
  const read = { type: MessageType.GetEagerState, key: "a", value: undefined };
  const keys = { type: MessageType.GetEagerStateKeys, keys: ["a"] };
  const containsMark = { ...read, value: encodeMessage({ ...read, isFetched: true }) };
  assert.deepEqual(featuresOf(read, keys, containsMark), {});
  assert.deepEqual(featuresOf(keys, { ...read, isFetched: true }), { hasFetchedReads: true });
  assert.deepEqual(featuresOf(read, { ...keys, isFetched: true }), { hasFetchedReads: true });
});
