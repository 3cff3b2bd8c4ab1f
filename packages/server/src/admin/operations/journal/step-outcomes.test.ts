import assert from "node:assert/strict";
import { test } from "node:test";

import { runToCompletion } from "@holdfast/engine";
import { encodeMessage, MessageType, TICKET_PREFIX } from "@holdfast/protocol";

import { analyzeJournal } from "./command-history.ts";

const failure = (name: string) => ({
  kind: "failure",
  failure: { code: 500, message: "no", metadata: [["holdfast.name", name]] },
});
const RESULTS = {
  ok: { kind: "value", value: new Uint8Array() },
  rejected: failure("TerminalError"),
  exhausted: failure("StepExhausted"),
  open: undefined,
};

type Run = [name: string, result: keyof typeof RESULTS, fields?: object];

function stepsOf(messages, fields = {}) {
  const entries = messages.map((each) => ({
    type: each.type,
    body: encodeMessage(each),
    attempt: each.attempt ?? 1,
  }));
  const row = { id: "inv_1", seedId: "inv_1", restateVersion: 0, journalLength: entries.length, ...fields };
  const tables = { invocations: { get: () => row }, journalPart: () => ({ first: 0, entries }) };
  return runToCompletion(analyzeJournal(tables as never, row as never)).steps;
}

/** Returns the outcomes of the steps named "pay". Completion ids start at 1, and command indexes at 0. */
function outcomesOf(runs: Run[], row = {}): string[] {
  const messages = runs.flatMap(([name, result, fields], at) => [
    { type: MessageType.Run, completionId: at + 1, name, ...fields, attempt: 1 },
    ...(result === "open"
      ? []
      : [{ ...fields, type: MessageType.RunCompletion, completionId: at + 1, result: RESULTS[result] }]),
  ]);
  return stepsOf(messages, row)
    .filter(({ command }) => command.name === "pay")
    .map(
      (step) =>
        step.outcome + (step.isUndoUnknown ? ", undo unknown" : step.undoFailed ? ", undo failed" : ""),
    );
}

const STEP = { role: "step" };
const PAY: Run = ["pay", "ok", STEP];
const OLD_PAY: Run = ["pay", "ok"];
const OLD_UNDO: Run = ["undo pay", "ok"];
const UNSURE = "unknown, undo unknown";
const undo = (result: Run[1], role = "undo"): Run => ["any name", result, { role, undoes: 1 }];

test("a step has no effect only if no execution, in any invocation, can have had one", () => {
  const results = ["ok", "rejected", "exhausted", "open"] as const;
  assert.deepEqual(outcomesOf(results.map((result) => ["pay", result])), [
    "done",
    "no-effect",
    "unknown",
    "unknown",
  ]);
  assert.deepEqual(outcomesOf([["pay", "rejected", { attempt: 2 }]]), ["unknown"]);
  const inherited = { keys: { bases: [], steps: [["pay", 0, "old:1"]], unknown: ["old:1"] } };
  const rejected: Run = ["pay", "rejected", STEP];
  assert.deepEqual(outcomesOf([rejected, rejected], { inherited }), ["unknown", "no-effect"]);
});

test("with roles, only the link identifies an undo", () => {
  assert.deepEqual(outcomesOf([PAY, PAY, undo("ok"), ["mail", "ok", STEP]]), ["undone", "done"]);
  assert.deepEqual(outcomesOf([PAY, ["undo pay", "ok", STEP]]), ["done"]);
  assert.deepEqual(outcomesOf([["pay", "exhausted", STEP], undo("ok")]), ["undone"]);
  assert.deepEqual(outcomesOf([PAY, undo("rejected")]), ["done, undo failed"]);
  assert.deepEqual(outcomesOf([PAY, undo("exhausted")]), [UNSURE]);
  assert.deepEqual(outcomesOf([PAY, undo("ok", "undo-ticket")]), ["done, undo failed"]);
  assert.deepEqual(outcomesOf([PAY, undo("ok", "undo-ticket"), undo("ok")]), ["undone"]);
});

test("without roles, a name identifies an undo only if the journal is certain", () => {
  assert.deepEqual(outcomesOf([OLD_PAY, OLD_PAY, OLD_UNDO, OLD_UNDO]), ["undone", "undone"]);
  assert.deepEqual(outcomesOf([OLD_PAY, OLD_PAY, OLD_UNDO]), [UNSURE, UNSURE]);
  assert.deepEqual(outcomesOf([OLD_PAY, OLD_UNDO, OLD_PAY]), [UNSURE, "done"]);
  assert.deepEqual(outcomesOf([OLD_PAY, ["undo pay", "rejected"]]), ["done, undo failed"]);
  const oneFailed: Run[] = [OLD_PAY, ["pay", "exhausted"], OLD_UNDO];
  assert.deepEqual(outcomesOf(oneFailed), ["undone", "unknown"]);
  assert.deepEqual(outcomesOf(oneFailed, { restateVersion: 6 }), [UNSURE, UNSURE]);
  assert.deepEqual(
    outcomesOf([
      ["pay", "exhausted"],
      ["undo pay", "ok", { undoes: 1 }],
    ]),
    [UNSURE],
  );
});

test("an operator's record of a step, or of its undo, replaces the journal's outcome", () => {
  const recorded = (command: number, outcome: string) =>
    outcomesOf([PAY, undo("open")], { extras: { outcomes: [{ command, outcome }] } });
  assert.deepEqual(recorded(0, "done"), ["done"]);
  assert.deepEqual(recorded(1, "done"), ["undone"]);
  assert.deepEqual(recorded(1, "no-effect"), ["done, undo failed"]);
});

test("of two transactions with the same name, the first to continue has the ticket that arrived first", () => {
  const run = (completionId: number, name: string) => ({ type: MessageType.Run, completionId, name });
  const steps = stepsOf([
    ...[1, 2].map((id) => run(id, `${TICKET_PREFIX}pay`)),
    ...[2, 1].map((completionId) => ({ type: MessageType.RunCompletion, completionId, result: RESULTS.ok })),
    { ...run(3, "pay"), ...STEP },
    ...[4, 5].map((id) => run(id, "pay")),
  ]);
  assert.deepEqual(
    steps.slice(2).map(({ ticket }) => ticket?.index),
    [undefined, 1, 0],
  );
});
