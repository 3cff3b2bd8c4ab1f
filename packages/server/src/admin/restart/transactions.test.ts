import assert from "node:assert/strict";
import { test } from "node:test";

import { MessageType, TICKET_PREFIX } from "@holdfast/protocol";

import type { Step } from "./history.ts";
import { transactionsIn } from "./transactions.ts";

test("of two transactions with the same name, the first to continue has the ticket that arrived first", () => {
  const step = (name: string, doneAt: number) =>
    ({ command: { type: MessageType.Run, name }, doneAt }) as Step;
  const [slow, quick] = [step(`${TICKET_PREFIX}pay`, 5), step(`${TICKET_PREFIX}pay`, 3)];
  const uses = [step("pay", Infinity), step("pay", Infinity)];
  assert.deepEqual([...transactionsIn([slow, quick, ...uses]).values()], [quick, slow]);
});
