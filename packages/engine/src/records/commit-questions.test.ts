import assert from "node:assert/strict";
import { it } from "node:test";

import { ErrorBehavior } from "@holdfast/protocol";

import { service } from "../testing/manifest-builders.ts";
import { World } from "../testing/test-world.ts";
import { openCommitQuestion } from "./commit-questions.ts";

const LOST = { id: "lost", invocationId: "inv_1", step: "book", committedAt: 1, evidence: "7", result: "1" };

function prepare(settings = {}) {
  const w = new World({
    services: [service("shop", ["pay"])],
    settings: { restoreWindowMs: 1, ...settings },
  });
  const id = w.invoke("shop/pay");
  const row = () => w.tables.invocations.get(id);
  const ask = (fingerprint) => {
    const commitQuestion = { fingerprint, step: "book", evidence: "8", lost: [LOST], hasMore: false };
    w.attempt(id).error("undecided", { behavior: ErrorBehavior.Pause, commitQuestion });
  };
  const answer = (fingerprint, text) =>
    w.apply({ kind: "resolve-commit", id, fingerprint, answer: text }).outcome.code ?? "ok";
  return { w, id, row, ask, answer };
}

it("accepts one valid answer to the open question, also after a recovery", () => {
  const { w, row, ask, answer } = prepare();
  assert.equal(answer("a", "new"), "no-commit-question");
  ask("a");
  w.checkpoint();
  w.restart();
  assert.deepEqual(openCommitQuestion(row()).lost, [LOST]);
  assert.deepEqual(
    [answer("b", "new"), answer("a", "yes"), answer("a", "lost"), answer("a", "new")],
    ["no-commit-question", "request-invalid", "ok", "no-commit-question"],
  );
  w.restart();
  assert.deepEqual([row().status, row().extras.commitAnswers], ["running", [["a", "lost"]]]);
});

it("does not treat the question of an earlier attempt as open", () => {
  const { w, id, ask, answer } = prepare();
  ask("a");
  w.must({ kind: "resume", id, deployment: undefined });
  w.attempt(id).error("other", { behavior: ErrorBehavior.Pause });
  assert.equal(answer("a", "new"), "no-commit-question");
});

it("keeps the last 100 answers, and removes them and the question at completion", () => {
  const { w, id, row, ask, answer } = prepare();
  for (let count = 0; count <= 100; count++) {
    ask(`f${count}`);
    answer(`f${count}`, "new");
  }
  assert.deepEqual([row().extras.commitAnswers.length, row().extras.commitAnswers[0]], [100, ["f1", "new"]]);
  ask("last");
  w.must({ kind: "kill", id });
  assert.deepEqual([row().extras?.commitQuestion, row().extras?.commitAnswers], [undefined, undefined]);
  assert.equal(answer("last", "new"), "invocation-completed");
});

it("stores no question in format 10", () => {
  const { row, ask } = prepare({ edition: 9 });
  ask("a");
  assert.deepEqual([row().status, row().extras?.commitQuestion], ["paused", undefined]);
});
