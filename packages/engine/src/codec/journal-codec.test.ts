import assert from "node:assert/strict";
import { test } from "node:test";

import {
  decodeMessage,
  encodeMessage,
  MessageType,
  type OutputCommand,
  type Result,
} from "@holdfast/protocol";
import * as fc from "fast-check";

import type { JournalEntry } from "../rows.ts";
import { service } from "../testing/manifest-builders.ts";
import { World } from "../testing/test-world.ts";
import { DecodeError } from "./binary.ts";
import { decodeJournalChunk, encodeJournalChunk } from "./journal-codec.ts";

const ENTRY = { at: 7, attempt: 1, deployment: "dp_1", cause: "" };

/** Builds a completed journal and its result. As in the state machine, the result is a view into the Output command. */
function completed(value: Uint8Array, name = ""): { journal: JournalEntry[]; result: Result } {
  const body = encodeMessage({ type: MessageType.Output, name, result: { kind: "value", value } });
  const { result } = decodeMessage(MessageType.Output, body) as OutputCommand;
  const input = encodeMessage({ type: MessageType.Input, headers: [], value });
  const journal = [
    { ...ENTRY, type: MessageType.Input, body: input },
    { ...ENTRY, type: MessageType.Output, body },
  ];
  return { journal, result };
}

test("a journal survives a round trip when the result's bytes are omitted", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 200 }), fc.string({ maxLength: 5 }), (value, name) => {
      const { journal, result } = completed(value, name);
      const chunk = encodeJournalChunk(journal, result);
      assert.deepEqual(decodeJournalChunk(chunk, result), journal);
      const whole = encodeJournalChunk(journal).length;
      assert.ok(value.length < 64 ? chunk.length === whole : chunk.length <= whole - value.length + 4);
    }),
  );
});

test("a chunk with an omitted result is rejected if the invocation has no result", () => {
  const { journal, result } = completed(new Uint8Array(100));
  const chunk = encodeJournalChunk(journal, result);
  assert.throws(() => decodeJournalChunk(chunk), DecodeError);
  assert.throws(() => decodeJournalChunk(chunk, { kind: "void" }), DecodeError);
});

test("the result and the journal stay intact across checkpoints, restarts and the removal of either", () => {
  const w = new World({ services: [service("mail", ["send"])], historic: true });
  const result = "sent ".repeat(50);
  const ids = [0, 1, 2].map(() => w.invoke("mail/send", { input: "x" }));
  const finish = (id = ""): void => w.attempt(id).return(result);
  const output = `Output result="${result}"`;

  finish(ids[0]);
  w.must({ kind: "restart", id: ids[0] ?? "", newId: "again", fromCommand: 0, deployment: undefined });
  w.beginCheckpoint();
  finish(ids[1]);
  w.commitCheckpoint();
  w.thaw();
  finish(ids[2]);
  w.restart();
  for (const id of ids) assert.equal(w.journal(id).at(-1), output);
  w.checkpoint();
  w.restart();
  for (const id of ids) assert.equal(w.journal(id).at(-1), output);

  for (const id of ids) {
    w.must({ kind: "purge", id, journalOnly: true });
    const kept = w.tables.invocations.get(id)?.result;
    assert.equal(kept?.kind === "value" && Buffer.from(kept.value).toString(), result);
  }
  w.checkpoint();
  w.replayAll();
});
