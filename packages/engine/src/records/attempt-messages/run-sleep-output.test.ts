import assert from "node:assert/strict";
import { test } from "node:test";

import { MessageType } from "@holdfast/protocol";

import { isUndoing } from "../../rules/journal/journal-limits.ts";
import { sessionMessage } from "../../testing/attempt.ts";
import { describeEffect } from "../../testing/format-values.ts";
import { service } from "../../testing/manifest-builders.ts";
import { World } from "../../testing/test-world.ts";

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

test("a kept command is recorded but not applied", () => {
  const w = new World({ services: [service("mail", ["send"])] });
  const [id, other] = [w.invoke("mail/send"), w.invoke("mail/send")];
  const signal = {
    type: MessageType.SendSignal,
    target: other,
    signalName: "go",
    result: { kind: "void" },
  } as const;
  w.attempt(id).send({ ...signal, isKept: true }, { type: MessageType.Run, completionId: 1, isKept: true });
  assert.deepEqual([w.journal(id).length, w.journal(other).length], [3, 1]);
  assert.equal(w.tables.invocations.get(id)?.open.size, 1);
  w.attempt(id).send(signal);
  assert.equal(w.journal(other).length, 2);
});

test("the role of a step, and not its name, determines whether an invocation is undoing", () => {
  const w = world();
  const id = w.invoke("mail/send");
  const undoing = (["step", "undo"] as const).map((role, index) => {
    w.attempt(id).send({ type: MessageType.Run, completionId: index + 1, name: "undo smtp", role });
    const row = w.tables.invocations.get(id);
    return row !== undefined && isUndoing(row);
  });
  assert.deepEqual(undoing, [false, true]);
});
