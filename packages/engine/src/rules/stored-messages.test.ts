import assert from "node:assert/strict";
import { test } from "node:test";

import * as messages from "./stored-messages.ts";

const RULE = 'takes 1 to 36 characters of a-z, A-Z, 0-9, "_", "." and "-"';

/** The function, its arguments and the message that the last fifth-edition release stored. */
const RELEASED = [
  ["invalidFlowMessage", ["scope"], `A scope ${RULE}`],
  ["invalidFlowMessage", ["no-scope"], "A limit key divides a scope, and there is none"],
  ["invalidFlowMessage", ["too-many-parts"], 'A limit key has one part or two, as in "a/b"'],
  ["invalidFlowMessage", ["part"], `Each part of a limit key ${RULE}`],
  ["droppedMessage", ["inv_1"], "Dropped: inv_1 of its group has not ended"],
  ["expiredMessage", [0], "Expired: it could not begin at once"],
  ["expiredMessage", [90_000], "Expired: it could not begin within 1m 30s"],
  ["keyTooLongMessage", [70_000], "A key has 70000 characters, and at most 65536 are taken. Use its hash"],
  ["inboxFullMessage", ["cart/ada", 3], "3 invocations already wait for cart/ada; the limit inboxMax is 3"],
  ["notWorkflowMessage", ["cart/ada"], "Durable promises belong to workflows; cart/ada is none"],
  [
    "notScheduledMessage",
    ["inv_1", "running"],
    "The invocation inv_1 is running: only one that is scheduled can be moved",
  ],
  [
    "needlessSuspensionMessage",
    [],
    "The handler suspended for what its journal held from the beginning, or for what it never asked for",
  ],
  ["cancelRequestedMessage", [], "Cancel was requested"],
  [
    "cancelRepeatedMessage",
    [],
    "Cancel was requested again, which does not interrupt the clean-up. A kill does",
  ],
];

test("every stored message keeps its released wording in the fifth edition", () => {
  for (const [name, args, expected] of RELEASED)
    assert.equal(messages[name]({ edition: 5, inboxMax: 3 }, ...args), expected);
  assert.deepEqual(new Set(RELEASED.map(([name]) => name)), new Set(Object.keys(messages)));
});
