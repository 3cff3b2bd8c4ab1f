import assert from "node:assert/strict";
import { test } from "node:test";

import { MessageType, type Command } from "@holdfast/protocol";

import { commandInputHash } from "./command-tracker.ts";

function set(text: string): Command {
  return { type: MessageType.SetState, key: "k", value: new TextEncoder().encode(text) };
}

test("the input hash is FNV-1a and differs between inputs", () => {
  assert.equal(commandInputHash(set("")), 0x811c9dc5);
  assert.equal(commandInputHash(set("a")), 0xe40c292c);
  assert.equal(commandInputHash(set("foobar")), 0xbf9cf968);
});

test("a command without a value has no input hash", () => {
  assert.equal(commandInputHash({ type: MessageType.Run, completionId: 1, name: "a" }), undefined);
  const rejected = { kind: "failure", failure: { code: 500, message: "no" } } as const;
  const command: Command = { type: MessageType.CompletePromise, key: "p", result: rejected, completionId: 1 };
  assert.equal(commandInputHash(command), undefined);
});
