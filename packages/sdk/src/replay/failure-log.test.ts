import assert from "node:assert/strict";
import { test } from "node:test";

import type { Context } from "../context.ts";
import { TerminalError } from "../errors.ts";
import { drive, errorIn } from "../testing/drive-handler.ts";

const fail = (): never => {
  throw new Error("no answer");
};

const WAYS: ReadonlyArray<readonly [what: string, run: (ctx: Context) => unknown, shown: RegExp]> = [
  ["a handler that throws", fail, /^attempt 1 failed: Error: no answer at /],
  [
    "a step that throws",
    (ctx) => ctx.run("ask", fail),
    /^attempt 1 failed: step "ask": Error: no answer at /,
  ],
  [
    "an error that says why only in its cause",
    (ctx) =>
      ctx.run("ask", () => Promise.reject(new TypeError("fetch failed", { cause: new Error("refused") }))),
    /^attempt 1 failed: step "ask": TypeError: fetch failed \(cause: refused\) at /,
  ],
  [
    "a result that cannot be stored",
    (ctx) => ctx.run("ask", () => fail as unknown),
    /^attempt 1 failed: step "ask": UnstorableValueError: /,
  ],
  [
    "a plain object, as some clients throw it",
    () => {
      const answer: unknown = { code: 5, reason: "busy" };
      throw answer;
    },
    /^attempt 1 failed: non-Error object \(details hidden\)$/,
  ],
  [
    "what has neither text nor JSON",
    () => {
      throw Object.assign(Object.create(null), { big: 1n });
    },
    /^attempt 1 failed: \[object Object\]$/,
  ],
];

for (const [what, run, shown] of WAYS) {
  test(`${what} fails the attempt, and the failure is logged`, async () => {
    const { engine, logged } = drive(run);
    errorIn(await engine.attempt());
    assert.equal(logged.length, 1);
    assert.match(logged[0]?.message ?? "", shown);
  });
}

test("each failed execution of a step is logged, and the successful one is not", async () => {
  const { engine, logged } = drive((ctx) =>
    ctx.run("ask", ({ attempt }) => (attempt < 3 ? fail() : "answer"), { retry: { attempts: 5 } }),
  );
  await engine.run();
  assert.deepEqual(
    logged.map(({ message }) => message.split(": ")[0]),
    ['step "ask" failed (execution 1)', 'step "ask" failed (execution 2)'],
  );
});

test("the entry for a failed execution has the error's code, if it is a string", async () => {
  const codes = ["busy", 5, undefined];
  const ask = ({ attempt }) => Promise.reject(Object.assign(new Error("no"), { code: codes[attempt - 1] }));
  const { engine, logged } = drive((ctx) => ctx.run("ask", ask, { retry: { attempts: 4 } }));
  await engine.run();
  assert.deepEqual(
    logged.map(({ errorCode }) => errorCode),
    ["busy", undefined, undefined],
  );
});

test("a log sink that throws does not prevent the attempt from ending", async () => {
  const { engine } = drive(fail, { session: { log: fail } });
  assert.match(errorIn(await engine.attempt()).message, /no answer/);
});

test("the logged location is the first frame in user code, and the message is one line", async () => {
  const stack = (...places: string[]): string => ["Error: no", ...places].join("\n    at ");
  const sdk = "toStoredString (file:///app/node_modules/holdfast/dist/node/index.js:3339:9)";
  for (const [places, shown] of [
    [
      [sdk, "JSON.stringify (<anonymous>)", "pay (file:///app/src/pay.ts:4:2)"],
      "Error: no, really at pay (file:///app/src/pay.ts:4:2)",
    ],
    [[sdk, "async open (node:internal/fs/promises:639:25)"], "Error: no, really"],
  ] as const) {
    const error = Object.assign(new Error("no,\n  really"), { stack: stack(...places) });
    const { engine, logged } = drive(() => Promise.reject(error));
    errorIn(await engine.attempt());
    assert.equal(logged[0]?.message, `attempt 1 failed: ${shown}`);
  }
});

test("the first ctx call after the handler has finished is logged", async () => {
  for (const end of [() => "done", () => Promise.reject(new TerminalError("over"))]) {
    let late: Context | undefined;
    const { engine, logged } = drive((ctx) => {
      late = ctx;
      return end();
    });
    await engine.run();
    assert.deepEqual(logged, []);
    void late?.run("late", () => assert.fail("nothing runs any more"));
    void late?.signal("never");
    assert.equal(logged.length, 1);
    assert.match(logged[0]?.message ?? "", /^ctx\.run was called after the handler had finished, .* at /);
  }
});

test("ctx calls after a failed attempt that will be retried are not logged", async () => {
  let early: Context | undefined;
  const { engine, logged } = drive((ctx) => {
    early ??= ctx;
    return ctx.attempt === 1 ? fail() : "done";
  });
  errorIn(await engine.attempt());
  void early?.run("late", () => 1);
  assert.equal(logged.length, 1);
});
