import assert from "node:assert/strict";
import { test } from "node:test";

import * as messages from "./versioned-error-texts.ts";

const RULE = 'takes 1 to 36 characters of a-z, A-Z, 0-9, "_", "." and "-"';

/** The function, its arguments and the message that the last fifth-edition release stored. */
const RELEASED: Array<[Function, unknown[], string]> = [
  [messages.invalidFlowControlText, ["scope"], `A scope ${RULE}`],
  [messages.invalidFlowControlText, ["no-scope"], "A limit key divides a scope, and there is none"],
  [messages.invalidFlowControlText, ["too-many-parts"], 'A limit key has one part or two, as in "a/b"'],
  [messages.invalidFlowControlText, ["part"], `Each part of a limit key ${RULE}`],
  [messages.droppedCallText, ["inv_1"], "Dropped: inv_1 of its group has not ended"],
  [messages.expiredCallText, [0], "Expired: it could not begin at once"],
  [messages.expiredCallText, [90_000], "Expired: it could not begin within 1m 30s"],
  [
    messages.keyTooLongText,
    [70_000],
    "A key has 70000 characters, and at most 65536 are taken. Use its hash",
  ],
  [
    messages.inboxFullText,
    ["cart/ada", 3],
    "3 invocations already wait for cart/ada; the limit inboxMax is 3",
  ],
  [messages.notWorkflowText, ["cart/ada"], "Durable promises belong to workflows; cart/ada is none"],
  [
    messages.notScheduledText,
    ["inv_1", "running"],
    "The invocation inv_1 is running: only one that is scheduled can be moved",
  ],
  [
    messages.needlessSuspensionText,
    [],
    "The handler suspended for what its journal held from the beginning, or for what it never asked for",
  ],
  [messages.oneWaySendText, [], "ctx.send"],
  [messages.cancelRequestedText, [], "Cancel was requested"],
  [
    messages.cancelRepeatedText,
    [],
    "Cancel was requested again, which does not interrupt the clean-up. A kill does",
  ],
];

test("every stored message keeps its released wording in the fifth edition", () => {
  for (const [message, args, expected] of RELEASED)
    assert.equal(message({ edition: 5, inboxMax: 3 }, ...args), expected);
  assert.deepEqual(new Set(RELEASED.map(([message]) => message)), new Set(Object.values(messages)));
});
