/** Tests how a cancellation affects a handler that fails, and tests `ctx.cancelSignal`. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";

import {
  encodeValue,
  ErrorBehavior,
  JOURNAL_MISMATCH_CODE,
  MessageType,
  type Command,
  type JournalMessage,
  type Notification,
} from "@holdfast/protocol";

import type { Context } from "../context.ts";
import { CancelledError, PauseError, RetryableError, TerminalError } from "../errors.ts";
import { drive, errorIn, failureIn, valueOf, type Driven } from "../testing/drive-handler.ts";
import { waitTicks, type FakeEngine } from "../testing/fake-engine.ts";
import { CANCEL, INPUT } from "../testing/messages.ts";
import { echo } from "../testing/replay-programs.ts";
import { failureToError } from "./error-conversion.ts";

type Handler = (ctx: Context) => unknown;

/** A step with an undo function, or any step recorded by an older SDK. */
function step(completionId: number, name: string): Command {
  return { type: MessageType.Run, completionId, name };
}

function plainStep(completionId: number, name: string): Command {
  return { ...step(completionId, name), hasNoUndo: true };
}

function fromOlderSdk(command: Command): Command {
  const { cancelsBefore: _, ...rest } = command;
  return rest;
}

function ran(completionId: number): Notification {
  return { type: MessageType.RunCompletion, completionId, result: { kind: "value", value: encodeValue(1) } };
}

/** Replays with an unlimited grace period, so the handler may await its own promises. */
function replay(handler: Handler, journal: readonly JournalMessage[]): Driven {
  return drive(handler, { engine: { journal }, environment: { timers: { set: () => () => {} } } });
}

/** Cancels the invocation when the engine has nothing else to deliver. */
function cancelWhenIdle(handler: Handler): Driven {
  const choose = (ready: readonly Notification[]): number =>
    Math.max(
      0,
      ready.findIndex((one) => one !== CANCEL),
    );
  return drive(handler, { engine: { signals: [CANCEL], choose } });
}

function stepsOf(engine: FakeEngine): string[] {
  return engine.commands.flatMap((one) =>
    one.type === MessageType.Run ? [`${one.completionId} ${one.name}`] : [],
  );
}

function undoable(ctx: Context, name: string, undone: string[]): Promise<number> {
  return ctx.run(name, () => 1, { undo: (result) => void undone.push(`${name} ${result}`) });
}

describe("a failure after a cancellation", () => {
  const errors = [new Error("wrapped"), new PauseError("wrapped"), new RetryableError("wrapped"), "wrapped"];
  for (const error of errors) {
    test(`ends the invocation with its undo steps: ${String(error)}`, async () => {
      const undone: string[] = [];
      const { engine, logged } = cancelWhenIdle(async (ctx) => {
        await undoable(ctx, "a", undone);
        await undoable(ctx, "b", undone);
        await ctx.signal("never").catch(() => Promise.reject(error));
      });
      const outcome = failureToError(failureIn(await engine.attempt()));
      assert.ok(outcome instanceof CancelledError);
      assert.match((outcome.cause as Error).message, /wrapped/);
      assert.deepEqual(undone, ["b 1", "a 1"]);
      assert.match(logged.at(-1)?.message ?? "", /not retrying.*wrapped/);
    });
  }

  test("ends a handler that throws synchronously", async () => {
    const { engine } = replay(() => JSON.parse("{"), [INPUT, CANCEL]);
    assert.equal(failureIn(await engine.attempt()).code, 409);
  });

  test("ends a handler whose TerminalError cannot be stored", async () => {
    const error = new TerminalError("no", { data: () => {} });
    const { engine } = replay(() => Promise.reject(error), [INPUT, CANCEL]);
    assert.equal(failureIn(await engine.attempt()).code, 409);
  });

  test("is retried inside a cleanup step, and the engine learns that the cancellation was received", async () => {
    const { engine } = cancelWhenIdle((ctx) =>
      ctx.signal("never").catch(() => ctx.run("clean up", () => Promise.reject(new Error("down")))),
    );
    const { behavior, sawCancel } = errorIn(await engine.attempt());
    assert.deepEqual([behavior, sawCancel], [ErrorBehavior.Retry, true]);
  });

  test("skips recorded commands that have no undo function", async () => {
    const undone: string[] = [];
    const { engine } = replay(
      async (ctx) => {
        await undoable(ctx, "a", undone);
        throw new Error("new bug");
      },
      [INPUT, step(1, "a"), ran(1), plainStep(2, "undo the last edit"), ran(2), CANCEL],
    );
    assert.equal(failureIn(await engine.attempt()).code, 409);
    assert.deepEqual([undone, stepsOf(engine).at(-1)], [["a 1"], "1000000011 undo a"]);
  });

  test("is retried while a recorded step with an undo function has not been reached", async () => {
    const undone: string[] = [];
    const { engine } = replay(
      async (ctx) => {
        await undoable(ctx, "a", undone);
        if (ctx.attempt === 1) throw new Error("new bug");
        await undoable(ctx, "b", undone);
        await ctx.signal("never");
      },
      [INPUT, step(1, "a"), ran(1), step(2, "b"), ran(2), CANCEL],
    );
    assert.match(errorIn(await engine.attempt()).message, /new bug\n.*before step "b".*invocations kill/);
    assert.equal(undone.length, 0);
    assert.equal(failureIn(await engine.attempt()).code, 409);
    assert.deepEqual(undone, ["b 1", "a 1"]);
  });

  for (const name of ["edit", ""]) {
    test(`does not mistake a step of the handler for the undo of ${JSON.stringify(name)}`, async () => {
      const { engine } = replay(
        (ctx) => undoable(ctx, name, []).then(() => Promise.reject(new Error("new bug"))),
        [INPUT, step(1, name), ran(1), plainStep(2, "undo the last edit"), ran(2), step(3, "pay"), CANCEL],
      );
      assert.match(errorIn(await engine.attempt()).message, /new bug\n.*before step "pay"/);
    });
  }

  test("includes a journal mismatch, under the same condition", async () => {
    const undone: string[] = [];
    const changed: Handler = async (ctx) => {
      await undoable(ctx, "a", undone);
      await ctx.run("new", () => assert.fail());
    };
    const before = [INPUT, step(1, "a"), ran(1)];
    assert.equal(
      errorIn(await replay(changed, [...before, step(2, "old"), CANCEL]).engine.attempt()).code,
      JOURNAL_MISMATCH_CODE,
    );
    assert.equal(
      failureIn(await replay(changed, [...before, plainStep(2, "old"), CANCEL]).engine.attempt()).code,
      409,
    );
    assert.deepEqual(undone, ["a 1"]);
  });

  test("excludes a journal mismatch once the handler has recorded cleanup", async () => {
    const changed: Handler = (ctx) =>
      ctx.signal("never").catch(() => ctx.run("renamed", () => assert.fail()));
    const cleanup = { ...plainStep(1, "release"), cancelsBefore: 1 };
    const { engine } = replay(changed, [INPUT, CANCEL, cleanup, ran(1)]);
    assert.equal(errorIn(await engine.attempt()).code, JOURNAL_MISMATCH_CODE);
  });

  test("includes a mismatch with a recorded undo step after recorded cleanup", async () => {
    const undone: string[] = [];
    const changed: Handler = async (ctx) => {
      await undoable(ctx, "a", undone);
      await ctx.signal("never").catch(() => ctx.run("release", () => assert.fail()));
      await ctx.run("next", () => assert.fail());
    };
    const cleanup = [plainStep(2, "release"), plainStep(1_000_000_011, "undo a")].map((one) => ({
      ...one,
      cancelsBefore: 1,
    }));
    const { engine } = replay(changed, [INPUT, step(1, "a"), ran(1), CANCEL, cleanup[0], ran(2), cleanup[1]]);
    assert.equal(failureIn(await engine.attempt()).code, 409);
    assert.deepEqual(undone, ["a 1"]);
  });

  test("includes code that waits instead of repeating a command", async () => {
    const { engine } = drive((ctx) => ctx.signal("new"), {
      engine: { journal: [INPUT, plainStep(1, "old"), CANCEL] },
    });
    assert.equal(failureIn(await engine.attempt()).code, 409);
  });

  const continuations: Readonly<Record<string, Handler>> = {
    "throws another error": () => Promise.reject(new TypeError("other")),
    "throws a TerminalError": () => Promise.reject(new TerminalError("other")),
    returns: () => "done",
    "starts a step": (ctx) => ctx.run("next", () => assert.fail()),
    "waits for a signal": (ctx) => ctx.signal("never"),
    "calls a handler after a timer": (ctx) => waitTicks(2).then(() => ctx.call(echo.back, "x")),
  };
  for (const [name, continuation] of Object.entries(continuations)) {
    test(`undoes each step once after a crash, if the replay ${name}`, async () => {
      const handler =
        (undone: string[], last: Handler): Handler =>
        async (ctx) => {
          await undoable(ctx, "a", undone);
          await undoable(ctx, "b", undone);
          return last(ctx);
        };
      const start = [INPUT, step(1, "a"), ran(1), step(2, "b"), ran(2), CANCEL];
      const first = replay(
        handler([], () => Promise.reject(new Error("first"))),
        start,
      ).engine;
      await first.attempt();
      assert.equal(first.journal.length, start.length + 5);
      for (let length = start.length + 1; length <= first.journal.length; length++) {
        const undone: string[] = [];
        const prefix = first.journal.slice(0, length);
        const { engine } = replay(handler(undone, continuation), prefix);
        failureIn(await engine.attempt());
        assert.deepEqual(stepsOf(engine), stepsOf(first));
        assert.deepEqual(
          undone,
          ["b 1", "a 1"].slice(Math.floor((length - start.length) / 2)),
          `from ${length}`,
        );
      }
    });
  }
});

describe("a cancellation that arrives while the handler awaits no operation", () => {
  test("does not reject the first undo step", async () => {
    const undone: string[] = [];
    const { engine } = replay(
      async (ctx) => {
        await undoable(ctx, "a", undone);
        await waitTicks();
        throw new TerminalError("no");
      },
      [INPUT, step(1, "a"), ran(1), CANCEL],
    );
    assert.equal(failureIn(await engine.attempt()).message, "no");
    assert.deepEqual(undone, ["a 1"]);
  });

  test("replays a journal from an older SDK, which omitted that undo step", async () => {
    const undone: string[] = [];
    const { engine } = replay(
      async (ctx) => {
        await undoable(ctx, "a", undone);
        await undoable(ctx, "b", undone);
        await waitTicks();
        throw new TerminalError("no");
      },
      [INPUT, step(1, "a"), ran(1), step(2, "b"), ran(2), CANCEL, step(4, "undo a")],
    );
    assert.match(failureToError(failureIn(await engine.attempt())).message, /no/);
    assert.deepEqual(undone, ["a 1"]);
  });

  test("rejects the next call, unless an older SDK has recorded that call", async () => {
    const handler: Handler = (ctx) => waitTicks().then(() => ctx.call(echo.back, "x"));
    const { engine } = replay(handler, [INPUT, CANCEL]);
    assert.equal(failureIn(await engine.attempt()).code, 409);
    const uncancelled = drive(handler).engine;
    await uncancelled.attempt();
    const call = fromOlderSdk(uncancelled.commands[1] as Command);
    assert.equal(valueOf(await replay(handler, [INPUT, CANCEL, call]).engine.attempt()), "x");
  });

  test("rejects a first call that was in flight when the cancellation was recorded", async () => {
    const handler: Handler = (ctx) => waitTicks().then(() => ctx.call(echo.back, "x"));
    const uncancelled = drive(handler).engine;
    await uncancelled.attempt();
    const { engine } = replay(handler, [INPUT, CANCEL, uncancelled.commands[1] as Command]);
    assert.equal(failureIn(await engine.attempt()).code, 409);
  });

  test("undoes a first step that was in flight when the cancellation was recorded", async () => {
    const undone: string[] = [];
    const { engine } = replay(
      (ctx) => waitTicks().then(() => undoable(ctx, "a", undone)),
      [INPUT, CANCEL, step(1, "a")],
    );
    assert.equal(failureIn(await engine.attempt()).code, 409);
    assert.deepEqual(undone, ["a undefined"]);
  });
});

describe("the idempotency key of an undo step whose command was lost in a crash", () => {
  const pay = (ctx: Context, keys: string[], run: () => unknown = () => 1): Promise<unknown> =>
    ctx.run("pay", run, { undo: (_, { idempotencyKey }) => void keys.push(idempotencyKey) });

  test("is stable if only the first run read ctx.cancelSignal", async () => {
    const keys: string[] = [];
    const handler: Handler = (ctx) =>
      pay(ctx, keys, () => delay(3_600_000, undefined, { signal: ctx.cancelSignal }));
    const { engine } = drive(handler, { engine: { signals: [CANCEL] } });
    await engine.attempt();
    await replay(handler, engine.journal.slice(0, 3)).engine.attempt();
    assert.deepEqual(keys, [keys[0], keys[0]]);
  });

  test("is stable if only one of the attempts fails outside a step", async () => {
    const keys: string[] = [];
    for (const fails of [true, false]) {
      const handler: Handler = async (ctx) => {
        await pay(ctx, keys);
        if (fails) throw new Error("transient");
        await ctx.signal("never");
      };
      await replay(handler, [
        INPUT,
        { ...step(1, "pay"), cancelsBefore: 0 },
        ran(1),
        CANCEL,
      ]).engine.attempt();
    }
    assert.deepEqual(keys, [keys[0], keys[0]]);
  });

  test("is stable if the cancellation arrives after the crash", async () => {
    const keys: string[] = [];
    const handler: Handler = (ctx) => pay(ctx, keys).then(() => Promise.reject(new TerminalError("no")));
    const { engine } = drive(handler);
    await engine.attempt();
    await replay(handler, [...engine.journal.slice(0, 3), CANCEL]).engine.attempt();
    assert.deepEqual(keys, [keys[0], keys[0]]);
  });

  test("is the one that an older SDK used", async () => {
    const keys: string[] = [];
    const handler: Handler = (ctx) => pay(ctx, keys).then(() => ctx.signal("never"));
    await replay(handler, [INPUT, step(1, "pay"), ran(1), CANCEL]).engine.attempt();
    assert.match(keys.join(), /^\w+:2$/);
  });
});

describe("ctx.cancelSignal", () => {
  test("aborts while a draining attempt whose handler has failed waits for its steps", async () => {
    const failure = Promise.withResolvers<never>();
    let signal: AbortSignal | undefined;
    const { engine } = replay(
      (ctx) => {
        signal = ctx.cancelSignal;
        return Promise.all([
          ctx.run("slow", () => new Promise(() => {}), { undo: () => {} }),
          failure.promise,
        ]);
      },
      [INPUT],
    );
    const session = engine.begin();
    await waitTicks();
    session.receive({ type: MessageType.SuspendRequest, drains: true });
    failure.reject(new Error("bug"));
    await waitTicks();
    assert.equal(signal?.aborted, false);
    session.receive(CANCEL);
    await waitTicks();
    assert.equal(signal?.aborted, true);
  });

  test("aborts with the same error as the interrupted waits, even if it is first read later", async () => {
    const { engine } = cancelWhenIdle(async (ctx) => {
      const error = await ctx.signal("never").catch((reason: unknown) => reason);
      return [ctx.cancelSignal.reason === error, ctx.abortSignal.aborted];
    });
    assert.deepEqual(valueOf(await engine.attempt()), [true, false]);
  });

  const journals = {
    "precedes the cancellation": [plainStep(3, "3 false"), CANCEL],
    "was in flight": [CANCEL, { ...plainStep(3, "3 false"), afterResult: 2 }],
  };
  for (const [name, end] of Object.entries(journals)) {
    test(`aborts at the same point in a replay with timers, if the last step ${name}`, async () => {
      const { engine } = replay(
        async (ctx) => {
          const { cancelSignal } = ctx;
          for (let index = 1; ; index++) {
            await waitTicks(2);
            if (cancelSignal.aborted) return index;
            await ctx.run(`${index} ${cancelSignal.aborted}`, () => 1).catch(() => {});
          }
        },
        [INPUT, plainStep(1, "1 false"), ran(1), plainStep(2, "2 false"), ran(2), ...end],
      );
      assert.equal(valueOf(await engine.attempt()), 4);
    });
  }

  test("interrupts a wait outside ctx, which ends the invocation", async () => {
    const undone: string[] = [];
    const { engine } = cancelWhenIdle(async (ctx) => {
      await undoable(ctx, "a", undone);
      await delay(3_600_000, undefined, { signal: ctx.cancelSignal });
    });
    assert.equal(failureIn(await engine.attempt()).code, 409);
    assert.deepEqual(undone, ["a 1"]);
  });

  test("fails a later step that it aborts, without a retry", async () => {
    const { engine } = cancelWhenIdle(async (ctx) => {
      await ctx.signal("never").catch(() => {});
      await ctx.run("next", () => delay(3_600_000, undefined, { signal: ctx.cancelSignal }));
    });
    assert.equal(failureIn(await engine.attempt()).code, 409);
  });

  test("stops a step of an earlier attempt whose request was closed", async () => {
    const undone: unknown[] = [];
    const { engine } = drive(
      (ctx) =>
        ctx.run("slow", () => delay(3_600_000, undefined, { signal: ctx.cancelSignal, ref: false }), {
          undo: (result) => void undone.push(result),
        }),
      { environment: { timers: { set: () => () => {} } } },
    );
    const first = engine.begin();
    await waitTicks();
    first.abort("the request was closed");
    engine.journal.push(CANCEL);
    assert.equal(failureIn(await engine.attempt()).code, 409);
    assert.deepEqual(undone, [undefined]);
  });

  test("lets a listener start a step", async () => {
    const { engine } = cancelWhenIdle(async (ctx) => {
      let cleanup: Promise<string> | undefined;
      ctx.cancelSignal.addEventListener("abort", () => void (cleanup = ctx.run("clean up", () => "clean")));
      await ctx.signal("never").catch(() => {});
      return cleanup;
    });
    assert.equal(valueOf(await engine.attempt()), "clean");
  });

  test("logs errors from listeners, including those on a step's signal, and honors removeEventListener", async () => {
    const fail = (message: string) => (): never => {
      throw new Error(message);
    };
    const { engine, logged } = cancelWhenIdle(async (ctx) => {
      const removed = fail("removed");
      ctx.cancelSignal.addEventListener("abort", removed);
      ctx.cancelSignal.removeEventListener("abort", removed);
      ctx.cancelSignal.addEventListener("abort", fail("function"));
      ctx.cancelSignal.addEventListener("abort", { handleEvent: fail("object") });
      ctx.cancelSignal.onabort = fail("property");
      ctx.cancelSignal.addEventListener("abort", () => Promise.reject(new Error("async")) as never);
      await ctx.run("slow", ({ signal }) => {
        signal.addEventListener("abort", fail("step"));
        ctx.cancelSignal.addEventListener("abort", () => void ctx.sleep("1s"));
        return new Promise(() => {});
      });
    });
    assert.equal(failureIn(await engine.attempt()).code, 409);
    assert.deepEqual(
      logged.map(({ message }) => /^an abort listener failed: (?:Error: )?(\w+)/.exec(message)?.[1]),
      ["step", "function", "object", "property", "NestedOperationError", "async"],
    );
  });
});
