/** Tests steps whose result cannot be stored: the handler continues unless it reads the result. */
import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import { inspect } from "node:util";

import { object, service, TerminalError, transaction } from "@holdfast/sdk/v1";
import { z } from "zod";

import { createTestEngine } from "../../hosts/embedded/test-engine.ts";

const SECRET = "password-of-the-connection";

/** Has the shape of a database driver's result. */
class QueryResult {
  rowCount = 1;
  connection = { password: SECRET };
  addRow(): void {}
}

const echo = service("echo", { say: async (_ctx, value) => value });

/** Sends one call. `body` receives `update`, a step that counts its executions. */
async function start(t, body, options = {}) {
  const effects: string[] = [];
  const effect = (name: string): void => void effects.push(name);
  const query = () => (effect("update"), new QueryResult());
  const shop = object("shop", {
    pay: (ctx) => body(ctx, { effect, query, update: (more) => ctx.run("update", query, more) }),
  });
  const engine = await createTestEngine({
    services: [shop, echo],
    log: () => {},
    whenPaused: "wait",
    warnings: false,
    ...options,
  });
  t.after(() => engine[Symbol.asyncDispose]());
  const handle = await engine.send(shop.pay, "ada");
  await engine.advance("1h");
  const row = (id = handle.invocationId) => engine.engine.tables.invocations.get(id);
  const act = async (...args) => {
    const result = await handle.act(...args);
    await engine.advance("1h");
    return result;
  };
  const journal = () =>
    engine.engine.tables
      .journal(row())
      .map(({ body: bytes }) => Buffer.from(bytes))
      .join("");
  return { engine, handle, effects, row, act, journal };
}

function assertPausedForUpdate(row): void {
  assert.equal(row.status, "paused");
  assert.match(
    row.lastFailure.message,
    /^step "update": .*does not run again.*complete-step \w+ --command \d/,
  );
}

function assertRepeatable(row, name = "update"): void {
  assert.equal(row.status, "paused");
  assert.match(row.lastFailure.message, new RegExp(`^step "${name}": .*would run it again.*complete-step`));
}

function circular(): object {
  const request = { authorization: SECRET };
  return Object.assign(request, { response: { request } });
}

for (const [name, create] of Object.entries({
  "an instance with methods": () => new QueryResult(),
  "rows with their fields": () => [[{ id: 1 }], [new QueryResult()]],
  "a response": () => new Response(SECRET),
  "a circular object": circular,
  "a function": () => () => SECRET,
  "an oversized object": () => ({ text: SECRET.repeat(1_400_000) }),
})) {
  test(`the handler continues after it ignores ${name}, and nothing of it is stored`, async (t) => {
    const shapes = new Set<string>();
    const shapeOf = (value: unknown): string => `${typeof value} ${Array.isArray(value)}`;
    const { handle, effects, journal } = await start(
      t,
      async (ctx, { effect }) => {
        const update = ctx.run("update", () => (effect("update"), create()));
        const [result] = await Promise.all([update, ctx.date.now()]);
        shapes.add(shapeOf(result));
        await ctx.sleep("1m");
        await ctx.run("receipt", () => effect("receipt"));
      },
      { replay: "always" },
    );
    await handle.attach();
    assert.deepEqual([effects, [...shapes]], [["update", "receipt"], [shapeOf(create())]]);
    assert.doesNotMatch(journal(), new RegExp(SECRET));
  });
}

test("a race can ignore the result", async (t) => {
  const { handle } = await start(t, async (ctx, { update }) => {
    await ctx.race([update(), ctx.sleep("1d")]);
    await Promise.race([update(), ctx.sleep("1d")]);
    await Promise.allSettled([update()]);
  });
  await handle.attach();
});

for (const [name, read] of Object.entries({
  "reads a field": (_ctx, result) => result.rowCount,
  "spreads it": (_ctx, result) => ({ ...result }).rowCount,
  "tests for a field": (_ctx, result) => Number("rowCount" in result),
  "converts it to JSON": (_ctx, result) => JSON.parse(JSON.stringify(result)).rowCount,
  "passes it to a call": async (ctx, result) => (await ctx.call(echo.say, result)).rowCount,
  "stores it as state": async (ctx, result) => {
    ctx.state.set("last", { result });
    return (await ctx.state.get("last")).result.rowCount;
  },
  "reads it in a step that catches errors": (ctx, result) =>
    ctx.run("count", async () => {
      try {
        return result.rowCount;
      } catch {
        return 0;
      }
    }),
})) {
  test(`a handler that ${name} pauses despite its catch block, until the result is supplied`, async (t) => {
    const { handle, effects, row, act } = await start(t, async (ctx, { update, effect }) => {
      const result = await update();
      await ctx.sleep("1m");
      try {
        return await read(ctx, result);
      } catch {
        await ctx.run("fallback", () => effect("fallback"));
        return 0;
      }
    });
    assertPausedForUpdate(row());
    await act("resume");
    assertPausedForUpdate(row());
    await act("complete-step", { value: { rowCount: 1 } });
    assert.deepEqual([await handle.attach(), effects], [1, ["update"]]);
  });
}

for (const [name, body] of Object.entries({
  "the handler's result": (_ctx, { update }) => update(),
  "checked by a schema": (_ctx, { update }) => update({ output: z.object({ rowCount: z.number() }) }),
})) {
  test(`a result that is ${name} must be supplied`, async (t) => {
    const { handle, effects, row, act } = await start(t, body);
    assertRepeatable(row());
    await act("complete-step", { step: "update", value: { rowCount: 1 } });
    assert.deepEqual([await handle.attach(), effects], [{ rowCount: 1 }, ["update"]]);
  });
}

test("concurrent steps record their results before the pause, and the catch block starts nothing", async (t) => {
  const read = Promise.withResolvers<void>();
  const { handle, effects, row, act } = await start(t, async (ctx, { update, effect }) => {
    const slow = ctx.run("slow", () => (effect("slow"), read.promise.then(() => "done")));
    const result = await update();
    try {
      return [result.rowCount, await slow];
    } catch {
      void ctx.send(echo.say, "fallback");
      setImmediate(read.resolve);
      throw new TerminalError("no rows");
    }
  });
  assertRepeatable(row());
  assert.equal(row().open.size, 0);
  await act("complete-step", { value: { rowCount: 1 } });
  assert.deepEqual(
    [await handle.attach(), effects],
    [
      [1, "done"],
      ["slow", "update"],
    ],
  );
});

test("after a read, code that expects a number does not receive the placeholder", async (t) => {
  let isFixed = false;
  const { handle, row, act } = await start(t, async (ctx, { update }) => {
    const result = await update();
    await ctx.sleep("1m");
    return (isFixed ? result : result.rowCount) === 0;
  });
  isFixed = true;
  await act("resume");
  assertPausedForUpdate(row());
  await act("complete-step", { value: 0 });
  assert.equal(await handle.attach(), true);
});

test("a repeated request supplies neither the same result again nor the next one", async (t) => {
  const { handle, act } = await start(t, async (_ctx, { update }) => [
    (await update()).n,
    (await update()).n,
  ]);
  await act("complete-step", { value: { n: 1 } });
  await assert.rejects(act("complete-step", { value: { n: 1 } }), /already set/);
  await assert.rejects(act("complete-step", { command: 1, value: { n: 3 } }), /already has a result/);
  await act("complete-step", { value: { n: 2 } });
  assert.deepEqual(await handle.attach(), [1, 2]);
});

test("logging the result does not read it", async (t) => {
  const lines: string[] = [];
  const { handle } = await start(
    t,
    async (ctx, { update }) => {
      const result = await update();
      ctx.log.info("updated", { results: [result] });
      lines.push(inspect({ result }));
    },
    { log: ({ fields }) => lines.push(JSON.stringify(fields)) },
  );
  await handle.attach();
  assert.deepEqual(lines, ['{"results":["[omitted step result]"]}', "{ result: [omitted step result] }"]);
});

test("an undo can ignore the result, and return one that cannot be stored", async (t) => {
  const { handle, effects } = await start(t, async (_ctx, { update, effect }) => {
    await update({ undo: (result) => (effect(result ? "undo" : "unknown"), new QueryResult()) });
    throw new TerminalError("declined");
  });
  await assert.rejects(handle.attach(), { message: "declined" });
  assert.deepEqual(effects, ["update", "undo"]);
});

test("an undo that reads the result pauses despite its catch block", async (t) => {
  const { handle, effects, row, act } = await start(t, async (_ctx, { update, effect }) => {
    const undo = (result): void => {
      try {
        effect(`undo ${result.rowCount}`);
      } catch {
        // The invocation must pause although the undo returns normally.
      }
    };
    await update({ undo });
    throw new TerminalError("declined");
  });
  assertPausedForUpdate(row());
  await act("complete-step", { value: { rowCount: 1 } });
  await assert.rejects(handle.attach(), { message: "declined" });
  assert.deepEqual(effects, ["update", "undo 1"]);
});

test("a cancellation ends the paused invocation, and runs its undos", async (t) => {
  const { handle, effects, act } = await start(t, async (ctx, { update, effect }) => {
    const result = await update({ undo: () => effect("undo update") });
    await ctx.run("reserve", () => {}, { undo: () => effect("undo reserve") });
    return result.rowCount;
  });
  await act("cancel");
  await assert.rejects(handle.attach(), { status: 409 });
  assert.deepEqual(effects, ["update", "undo reserve", "undo update"]);
});

for (const isConcurrent of [false, true]) {
  test(`a restart keeps omitted and supplied results ${isConcurrent ? "after" : "before"} the failed step`, async (t) => {
    let isBroken = true;
    const { engine, effects, act } = await start(t, async (ctx, { update, query }) => {
      const ship = () =>
        ctx.run("ship", () => {
          if (isBroken) throw new TerminalError("no carrier");
        });
      const early = isConcurrent ? Promise.allSettled([ship()]) : undefined;
      await ctx.run("mark paid", query);
      const result = await update();
      const [shipped] = await (early ?? Promise.allSettled([ship()]));
      const { rowCount } = result;
      if (shipped.status === "rejected") throw shipped.reason;
      return rowCount;
    });
    await act("complete-step", { value: { rowCount: 7 } });
    isBroken = false;
    const restart = await act("restart", {
      fromCommand: "failed",
      ...(isConcurrent && { rerun: ["ship"], others: "keep" }),
    });
    assert.deepEqual(
      [await engine.handle(restart.newInvocationId).attach(), effects],
      [7, ["update", "update"]],
    );
  });
}

test("a transaction commits, and its undo receives the supplied result", async (t) => {
  const db = new DatabaseSync(":memory:");
  t.after(() => db.close());
  db.exec("CREATE TABLE ledger (cents)");
  const ledger = () =>
    db
      .prepare("SELECT cents FROM ledger")
      .all()
      .map(({ cents }) => cents);
  const book = (tx, cents) => (tx.prepare("INSERT INTO ledger VALUES (?)").run(cents), new QueryResult());
  const { handle, row, act } = await start(t, async (ctx) => {
    await transaction(ctx, db, "update", (tx) => book(tx, 5), {
      deduplicate: { key: "order 1", retention: "1d" },
      undo: (tx, result) => book(tx, -5 * result.rowCount),
    });
    await transaction(ctx, db, "update", (tx) => book(tx, 5), {
      deduplicate: { key: "order 1", retention: "1d" },
    });
    throw new TerminalError("declined");
  });
  assertPausedForUpdate(row());
  assert.deepEqual(ledger(), [5]);
  await act("complete-step", { value: { rowCount: 1 } });
  await assert.rejects(handle.attach(), { message: "declined" });
  assert.deepEqual(ledger(), [5, -5]);
});

/** Returns a step function that returns `data` once `code.isFixed` is set, and a response before. */
function request(code, effect, name, data) {
  return async () => {
    effect(name);
    await new Promise(setImmediate);
    if (code.error !== undefined) throw code.error;
    return code.isFixed ? data : new QueryResult();
  };
}

for (const [name, body] of Object.entries({
  "the handler": async (ctx, get, read) => read(await ctx.run("update", get)),
  "the next step": async (ctx, get, read) => {
    const result = await ctx.run("update", get);
    return ctx.run("save", () => read(result));
  },
  "a schema": (ctx, get) => ctx.run("update", get, { output: z.coerce.number() }),
})) {
  for (const replay of [undefined, "always"]) {
    test(`resuming repeats a step whose result ${name} has read, with replay ${replay}`, async (t) => {
      const code = { isFixed: false };
      const keys = new Set<string>();
      const { handle, effects, row, act } = await start(
        t,
        async (ctx, { effect, query }) => {
          await ctx.run("ignored", query);
          const get = (step) => (keys.add(step.idempotencyKey), request(code, effect, "get", 7)());
          const value = await body(ctx, get, (result) => (code.isFixed ? result : result.rowCount));
          await ctx.sleep("1m");
          return value;
        },
        { replay },
      );
      assertRepeatable(row());
      await act("resume");
      assertRepeatable(row());
      code.isFixed = true;
      await act("resume");
      assert.deepEqual([await handle.attach(), effects, keys.size], [7, ["update", "get", "get", "get"], 1]);
    });
  }
}

for (const [name, readsEach] of Object.entries({ "each branch": true, "the handler": false })) {
  for (const isResumedEarly of [false, true]) {
    test(`resuming repeats concurrent steps if ${name} reads their results${isResumedEarly ? ", even twice" : ""}`, async (t) => {
      const code = { isFixed: false };
      const read = (result) => (code.isFixed ? result : result.rowCount) === 200;
      const { handle, effects, act } = await start(t, async (ctx, { effect }) => {
        const steps = ["a", "b", "c"].map((each) => ctx.run(each, request(code, effect, each, 200)));
        const results = readsEach
          ? await Promise.all(steps.map((step) => step.then(read)))
          : (await Promise.all(steps)).map(read);
        await ctx.sleep("1m");
        return results;
      });
      if (isResumedEarly) await act("resume");
      effects.length = 0;
      code.isFixed = true;
      await act("resume");
      assert.deepEqual(
        [await handle.attach(), effects.toSorted()],
        [
          [true, true, true],
          ["a", "b", "c"],
        ],
      );
    });
  }
}

test("supplying one of several concurrent results repeats no step", async (t) => {
  const code = { isFixed: false };
  const { handle, effects, row, act } = await start(t, async (ctx, { effect }) => {
    const steps = ["a", "b"].map((each) => ctx.run(each, request(code, effect, each, 1)));
    return (await Promise.all(steps)).map((result) => (code.isFixed ? result : result.rowCount) === 1);
  });
  code.isFixed = true;
  await act("complete-step", { value: 1 });
  assertRepeatable(row(), "b");
  await act("complete-step", { step: "b", value: 1 });
  assert.deepEqual(
    [await handle.attach(), effects],
    [
      [true, true],
      ["a", "b"],
    ],
  );
});

test("a repeated step that fails pauses again, and code that no longer reads its result continues", async (t) => {
  const code: { error?: Error } = {};
  let isRead = true;
  const { handle, effects, row, act } = await start(t, async (ctx, { effect }) => {
    const result = await ctx.run("update", request(code, effect, "get", 7));
    if (isRead) void result.rowCount;
    await ctx.sleep("1m");
  });
  [code.error, isRead] = [new TerminalError("unavailable"), false];
  await act("resume");
  assertRepeatable(row());
  assert.match(row().lastFailure.message, /unavailable/);
  delete code.error;
  await act("resume");
  await handle.attach();
  assert.deepEqual(effects, ["get", "get", "get"]);
});

test("neither an at-most-once step nor a cancelled invocation is repeated", async (t) => {
  const once = await start(t, async (_ctx, { update }) => (await update({ atMostOnce: true })).rowCount);
  await once.act("resume");
  assertPausedForUpdate(once.row());
  const cancelled = await start(t, async (_ctx, { update }) => (await update()).rowCount);
  await cancelled.act("cancel");
  await assert.rejects(cancelled.handle.attach(), { status: 409 });
  assert.deepEqual([once.effects, cancelled.effects], [["update"], ["update"]]);
});

for (const [name, fault] of Object.entries({
  throws: () => Promise.reject(new Error("a bug in the fix")),
  "does not match the journal": (ctx) => ctx.sleep("1s"),
})) {
  test(`a repeated step keeps its result if the code then ${name}`, async (t) => {
    const code = { isFixed: false };
    let hasFault = true;
    const { handle, effects, row, act } = await start(t, async (ctx, { effect }) => {
      const result = await ctx.run("update", request(code, effect, "get", 7));
      if (code.isFixed && hasFault) await fault(ctx);
      return ctx.run("save", () => (code.isFixed ? result : result.rowCount));
    });
    code.isFixed = true;
    await act("resume");
    assert.equal(row().status, "backing-off");
    hasFault = false;
    await act("resume");
    assert.deepEqual([await handle.attach(), effects], [7, ["get", "get"]]);
  });
}

test("a crash between the read and the pause repeats no step", async (t) => {
  const [read, slow] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  let executions = 0;
  const shop = service("shop", {
    pay: async (ctx) => {
      const other = ctx.run("slow", () => slow.promise);
      const result = await ctx.run("update", () => ((executions += 1), new QueryResult()));
      setImmediate(read.resolve);
      return [result.rowCount, await other];
    },
  });
  let engine = await createTestEngine({
    services: [shop],
    log: () => {},
    whenPaused: "wait",
    warnings: false,
  });
  t.after(() => engine[Symbol.asyncDispose]());
  const { invocationId } = await engine.send(shop.pay);
  const row = () => engine.engine.tables.invocations.get(invocationId);
  await read.promise;
  await new Promise(setImmediate);
  assert.equal(row().status, "running");
  engine = await engine.restart([shop]);
  slow.resolve();
  await engine.advance("1h");
  assertRepeatable(row());
  assert.equal(executions, 1);
});

test("supplying a concurrent result that could not be omitted does not repeat the step that was read", async (t) => {
  const code = { isFixed: false };
  const read = Promise.withResolvers<void>();
  const { handle, effects, row, act } = await start(t, async (ctx, { effect, update }) => {
    const token = ctx.run("token", () => read.promise.then(() => (effect("token"), Symbol("token"))));
    const result = await update();
    read.resolve();
    return [(code.isFixed ? result : result.rowCount) === 1, await token];
  });
  assert.match(row().lastFailure.message, /token.*complete-step.*\nstep "update".*complete-step/);
  code.isFixed = true;
  await act("complete-step", { step: "token", value: "t" });
  assert.deepEqual(effects, ["update", "token"]);
  assertRepeatable(row());
  await act("complete-step", { step: "update", value: 1 });
  assert.deepEqual(await handle.attach(), [true, "t"]);
  assert.deepEqual(effects, ["update", "token"]);
});
