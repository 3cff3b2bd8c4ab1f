import assert from "node:assert/strict";
import { test } from "node:test";

import {
  CancelledError,
  isPauseError,
  isRetryableError,
  isTerminalError,
  PauseError,
  RetryableError,
  TerminalError,
  asTerminalError,
  TimeoutError,
  UsageError,
} from "./errors.ts";
import { drive, failureIn } from "./testing/drive-handler.ts";
import { secondCopy } from "./testing/second-sdk-copy.ts";

const copy = await secondCopy();

test("an error from another copy of the SDK is an instance of the class with the same name", () => {
  assert.notEqual(copy.TerminalError, TerminalError);
  class Declined extends copy.TerminalError {}
  const declined = new Declined("no money");
  assert.ok(declined instanceof TerminalError);
  assert.ok(declined instanceof copy.TerminalError);
  assert.ok(isTerminalError(declined));
  assert.ok(!(declined instanceof CancelledError));
  assert.ok(new copy.CancelledError() instanceof CancelledError);
  assert.ok(new copy.CancelledError() instanceof TerminalError);
  assert.ok(new copy.TimeoutError("late") instanceof TimeoutError);
  assert.ok(isPauseError(new copy.UsageError("wrong")));
  assert.ok(new copy.UsageError("wrong") instanceof UsageError);
  assert.ok(!(new copy.PauseError("look") instanceof UsageError));
  assert.ok(isPauseError(new copy.UnstorableValueError("value", "a function", "Store data.")));
  assert.ok(isRetryableError(new copy.RetryableError("later")));
});

test("a user-defined subclass matches only its own instances", () => {
  class Declined extends TerminalError {}
  class Stolen extends Declined {}
  class Unknown extends copy.TerminalError {}
  assert.ok(new Stolen("x") instanceof Declined);
  assert.ok(!(new Declined("x") instanceof Stolen));
  assert.ok(!(new TerminalError("x") instanceof Declined));
  assert.ok(!(new Unknown("x") instanceof Declined));
});

test("other values are not recognized as SDK errors", () => {
  class TerminalErrorOfOthers extends Error {
    code = 1;
    data = 2;
  }
  const others = [new Error("x"), new TerminalErrorOfOthers("x"), "TerminalError", null, undefined, {}, 4];
  for (const other of others) {
    assert.ok(!isTerminalError(other) && !isPauseError(other) && !isRetryableError(other));
    assert.equal(asTerminalError(other), undefined);
  }
  assert.ok(!isTerminalError(new PauseError("x")) && !isTerminalError(new RetryableError("x")));
});

test("a TerminalError from the first release, which has no marker, is terminal", () => {
  const first = (() => {
    class TerminalError extends Error {
      override readonly name: string = "TerminalError";
      code: string | number = "declined";
      status = 402;
      data: unknown = undefined;
    }
    return class CardDeclined extends TerminalError {
      override readonly name = "CardDeclined";
    };
  })();
  assert.ok(isTerminalError(new first("no money")));
});

test("status and code are normalized to values that callers can receive", () => {
  const provided = [
    [{ code: 402 }, 402, 402],
    [{ code: "declined" }, "declined", 500],
    [{ code: 40_001 }, 40_001, 40_001],
    [{ code: 402.5 }, 402.5, 500],
    [{ code: -1, status: 404 }, -1, 404],
    [{ status: Number.NaN }, 500, 500],
    [{ code: Number.NaN, status: 1e12 }, 500, 500],
  ] as const;
  for (const [options, code, status] of provided) {
    const error = new TerminalError("x", options);
    assert.deepEqual([error.code, error.status], [code, status]);
  }
});

test("an error with arbitrary field values is still converted to a failure", async () => {
  const odd = Object.assign(new TerminalError("x"), {
    name: Symbol("odd"),
    message: { not: "text" },
    stack: ["frames"],
    status: 1e12,
    code: { not: "code" },
  });
  const failure = failureIn(await drive(() => Promise.reject(odd)).engine.attempt());
  assert.deepEqual([failure.code, failure.message], [500, "[object Object]"]);
  const cut = failureIn(
    await drive(() => Promise.reject(new TerminalError("🎂".slice(0, 1)))).engine.attempt(),
  );
  assert.equal(cut.message, "\ufffd");
});

test("an AggregateError is terminal if all of its errors are terminal", () => {
  const closed = new TerminalError("a is closed", { code: "closed", data: { at: 9 } });
  const full = new copy.TerminalError("b is full", { code: 429 });
  const aggregate = new AggregateError([closed, new AggregateError([full])]);
  const error = asTerminalError(aggregate);
  assert.equal(error?.message, "a is closed; b is full");
  assert.deepEqual([error.code, error.status, error.cause], [500, 500, aggregate]);
  assert.deepEqual(error.data, [
    { message: "a is closed", code: "closed", data: { at: 9 } },
    { message: "b is full", code: 429, data: undefined },
  ]);
  assert.equal(asTerminalError(new AggregateError([closed, new TerminalError("c", closed)]))?.code, "closed");
  assert.equal(asTerminalError(new AggregateError([closed, new Error("down")])), undefined);
  assert.equal(asTerminalError(new AggregateError([])), undefined);
  const cancelled = new CancelledError();
  assert.equal(asTerminalError(new AggregateError([cancelled, cancelled])), cancelled);
});
