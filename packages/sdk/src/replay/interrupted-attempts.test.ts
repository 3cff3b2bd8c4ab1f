/** Tests the roles and outcomes that the SDK records, given the facts in the Start message. */
import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";

import {
  STEP_NEEDS_UNDO_KEY,
  ErrorBehavior,
  MessageType,
  STEP_OUTCOME_KEY,
  stepOutcomeOfFailure,
  readSkippedUndos,
  type JournalMessage,
  type StartMessage,
} from "@holdfast/protocol";

import type { Context } from "../context.ts";
import { TerminalError } from "../errors.ts";
import { drive, errorIn, failureIn } from "../testing/drive-handler.ts";
import type { FakeEngine } from "../testing/fake-engine.ts";
import { INPUT, signal } from "../testing/messages.ts";
import { transaction } from "../transactions/transaction.ts";

const CHARGE = { type: MessageType.Run, completionId: 1, name: "charge" } as const;

function decline(): never {
  throw new TerminalError("declined");
}

function outcomesOf({ notifications }: FakeEngine): string[] {
  return notifications.flatMap(({ result }) =>
    result.kind === "failure" ? [stepOutcomeOfFailure(result.failure)] : [],
  );
}

test("the role of a step does not depend on its name", async () => {
  const { engine } = drive(async (ctx) => {
    await ctx.date.now();
    await ctx.run("now", () => 1, { undo: () => undefined });
    await ctx.run("undo now", () => 1);
    await ctx.run("report", decline, { repeatable: true });
  });
  await engine.run();
  assert.deepEqual(
    engine.commands.slice(1, -1).map(({ name, role }) => `${name}: ${role}`),
    ["now: clock", "now: step", "undo now: step", "report: repeatable", "undo now: undo"],
  );
});

const keys = (unknown: string) => ({
  bases: [],
  steps: [["charge", 0, "old:1"] as const],
  unknown: [unknown],
});
const CASES: ReadonlyArray<[string, string, readonly JournalMessage[], Partial<StartMessage>]> = [
  ["in the first attempt", "no-effect", [], {}],
  ["whose command a restart has copied", "no-effect", [CHARGE], { keptKeys: keys("old:2") }],
  ["whose inherited key may have had an effect", "unknown", [CHARGE], { keptKeys: keys("old:1") }],
  ["that an earlier attempt has put off", "no-effect", [CHARGE], { attempt: 2, lostEntries: 0 }],
  ["after the handler failed before it", "no-effect", [], { attempt: 2, lostEntries: 0, failedEntries: 1 }],
  [
    "that was open when an attempt failed",
    "unknown",
    [CHARGE],
    { attempt: 2, lostEntries: 0, failedEntries: 2 },
  ],
  ["that a lost attempt may have reached", "unknown", [], { attempt: 2, lostEntries: 1 }],
  [
    "after a signal that the handler has not received",
    "unknown",
    [signal("x")],
    { attempt: 2, lostEntries: 1 },
  ],
  ["in a later attempt on an older engine", "unknown", [], { attempt: 2 }],
];
for (const [title, outcome, entries, start] of CASES) {
  test(`a rejected step ${title} has the outcome ${outcome}`, async () => {
    const { engine } = drive((ctx) => ctx.run("charge", decline), {
      engine: { journal: [INPUT, ...entries], start },
    });
    await engine.run();
    assert.deepEqual(outcomesOf(engine), [outcome]);
  });
}

test("a lost attempt cannot have reached a step that follows a later signal", async () => {
  const run = async (lostEntries: number): Promise<string[]> => {
    const { engine } = drive((ctx) => ctx.signal("go").then(() => ctx.run("charge", decline)), {
      engine: { journal: [INPUT, signal("go")], start: { attempt: 2, lostEntries } },
    });
    await engine.run();
    return outcomesOf(engine);
  };
  assert.deepEqual([await run(1), await run(2)], [["no-effect"], ["unknown"]]);
});

test("a transaction that exhausts its retries has no effect, because its rollback is verified", async () => {
  using db = new DatabaseSync(":memory:");
  const { engine } = drive(async (ctx) => {
    await transaction(ctx, db, "read", () => 1, { readOnly: true });
    await transaction(ctx, db, "debit", () => 1, { undo: () => undefined });
    await transaction(ctx, db, "credit", () => Promise.reject(new Error("busy")), { retry: { attempts: 2 } });
  });
  await engine.run();
  assert.deepEqual(outcomesOf(engine), ["no-effect"]);
  assert.deepEqual(
    engine.commands.slice(1, -1).map(({ role }) => role),
    ["repeatable", "ticket", "transaction", "ticket", "transaction", "undo-ticket", "undo"],
  );
});

function exhausts(undone: unknown[], undoIfUnknown: boolean): (ctx: Context) => Promise<unknown> {
  const undo = (result: unknown) => undone.push(result);
  return (ctx) =>
    ctx.run("charge", () => Promise.reject(new Error("reset")), {
      retry: { attempts: 1 },
      undo,
      undoIfUnknown,
    });
}

test("an unknown step is undone with undoIfUnknown, and is otherwise named in the failure", async () => {
  const undone: unknown[] = [];
  const skipped = failureIn(await drive(exhausts(undone, false)).engine.run());
  assert.match(skipped.message, /reset \(step "charge" may have taken effect and was not undone\)$/);
  assert.deepEqual([readSkippedUndos(skipped), undone], [["charge"], []]);
  const failure = failureIn(await drive(exhausts(undone, true)).engine.run());
  assert.deepEqual([readSkippedUndos(failure), undone], [[], [undefined]]);
});

for (const recordedWith of [false, true]) {
  test(`a replay follows the recorded undoIfUnknown: ${recordedWith}, even if the option has changed`, async () => {
    const first = drive(exhausts([], recordedWith)).engine;
    const { message } = failureIn(await first.run());
    for (const length of [3, first.journal.length]) {
      const undone: unknown[] = [];
      const journal = first.journal.slice(0, length);
      const { engine } = drive(exhausts(undone, !recordedWith), { engine: { journal } });
      assert.equal(failureIn(await engine.run()).message, message);
      assert.equal(undone.length, recordedWith && length === 3 ? 1 : 0);
    }
  });
}

test("the failure of an older SDK is neither undone nor reported", async () => {
  const failure = { code: 500, message: "gave up", metadata: [["holdfast.name", "StepExhausted"]] } as const;
  const completion = {
    type: MessageType.RunCompletion,
    completionId: 1,
    result: { kind: "failure", failure },
  } as const;
  const undone: unknown[] = [];
  const { engine } = drive(exhausts(undone, true), { engine: { journal: [INPUT, CHARGE, completion] } });
  assert.deepEqual([failureIn(await engine.run()).message, undone], ["gave up", []]);
});

test("the outcome of a step stays out of the step and the invocation that rethrow its error", async () => {
  const { engine } = drive(async (ctx) => {
    const error = await exhausts([], true)(ctx).catch((thrown: unknown) => thrown);
    await ctx.run("rethrow", () => Promise.reject(error as Error));
  });
  const { metadata = [] } = failureIn(await engine.run());
  assert.deepEqual(outcomesOf(engine), ["unknown", "no-effect"]);
  assert.ok(metadata.every(([key]) => key !== STEP_OUTCOME_KEY && key !== STEP_NEEDS_UNDO_KEY));
});

for (const [options, start, message] of [
  [
    { atMostOnce: true, retry: { attempts: 1 } },
    { lostEntries: 0 },
    /atMostOnce cannot be combined with retry/,
  ],
  [
    { atMostOnce: true, repeatable: true },
    { lostEntries: 0 },
    /atMostOnce cannot be combined with repeatable/,
  ],
  [{ atMostOnce: "yes" as never }, { lostEntries: 0 }, /atMostOnce must be true or false/],
  [{ atMostOnce: true }, {}, /atMostOnce requires a newer server/],
] as const) {
  test(`the invocation pauses before the step: ${message.source}`, async () => {
    const { engine } = drive((ctx) => ctx.run("publish", decline, options), { engine: { start } });
    const error = errorIn(await engine.run());
    assert.match(error.message, message);
    assert.deepEqual([error.behavior, engine.commands.length], [ErrorBehavior.Pause, 1]);
  });
}
