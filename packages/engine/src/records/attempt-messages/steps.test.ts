import assert from "node:assert/strict";
import { test } from "node:test";

import { MessageType } from "@holdfast/protocol";

import { sessionMessage } from "../../testing/attempt.ts";
import { describeEffect } from "../../testing/describe.ts";
import { service } from "../../testing/handlers.ts";
import { World } from "../../testing/world.ts";

function world(): World {
  return new World({ services: [service("mail", ["send"])] });
}

test("a step's first result wins, and a duplicate proposal is only acknowledged", () => {
  const w = world();
  const id = w.invoke("mail/send");
  const a = w.attempt(id);
  const step = a.run("smtp");
  a.propose(step, "sent");
  const before = w.journal(id);
  w.checkpoint();
  const { outcome, effects } = w.apply({
    kind: "attempt-messages",
    id,
    attempt: 1,
    childIds: [],
    messages: [
      sessionMessage({
        type: MessageType.ProposeRunCompletion,
        completionId: step,
        result: { kind: "void" },
      }),
    ],
  });
  assert.ok(outcome.ok);
  assert.deepEqual(effects.map(describeEffect), [`ack-run ${id}#1 ${step}`]);
  assert.deepEqual(w.journal(id), before);
});

test("a result for a step that never started is neither acknowledged nor recorded", () => {
  const w = world();
  const id = w.invoke("mail/send");
  w.attempt(id).propose(1, "sent");
  const { status, lastFailure, journalLength } = w.tables.invocations.get(id) ?? assert.fail();
  assert.deepEqual([status, lastFailure?.code, journalLength], ["paused", "protocol-violation", 1]);
});
