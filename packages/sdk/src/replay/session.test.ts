import assert from "node:assert/strict";
import { describe, test } from "node:test";

import { encodeValue, ErrorBehavior, MessageType, type Command, type Notification } from "@holdfast/protocol";

import { CancelledError, TerminalError } from "../errors.ts";
import { drive, errorIn, failureIn, valueOf } from "../testing/drive-handler.ts";
import { waitTicks } from "../testing/fake-engine.ts";
import { CANCEL, INPUT } from "../testing/messages.ts";
import { echo } from "../testing/replay-programs.ts";

function run(completionId: number, name: string, callSite?: string): Command {
  return { type: MessageType.Run, completionId, name, ...(callSite === undefined ? {} : { callSite }) };
}

function ran(completionId: number, value: unknown): Notification {
  return {
    type: MessageType.RunCompletion,
    completionId,
    result: { kind: "value", value: encodeValue(value) },
  };
}

describe("handler logging", () => {
  test("logs are written once, and suppressed during replay", async () => {
    const journal = [INPUT, run(1, "a"), ran(1, 1)];
    const { engine, logged } = drive(
      async (ctx) => {
        ctx.log.info("before");
        await ctx.run("a", () => 1);
        ctx.log.warn("after", { n: 1 });
      },
      { engine: { journal } },
    );
    await engine.run();
    assert.deepEqual(
      logged.map(({ level, message, fields }) => [level, message, fields]),
      [["warn", "after", { n: 1 }]],
    );
  });
});

describe("a journal that the code does not match", () => {
  const deployments = { recordedOn: "dp_old", deployment: "dp_new" };

  test("a different step: reports both steps, locations and deployments, the cause and suggested fixes", async () => {
    const journal = [
      INPUT,
      run(1, "build", "deploy.ts:3:9"),
      ran(1, 1),
      run(2, "migrate", "deploy.ts:4:9"),
      ran(2, 2),
    ];
    const { engine } = drive(
      async (ctx) => {
        await ctx.run("build", () => 1);
        await ctx.run("notify", () => 1);
      },
      { engine: { journal, deployments } },
    );
    const error = errorIn(await engine.attempt());
    assert.equal(error.code, 570);
    assert.deepEqual([error.relatedCommandIndex, error.relatedCommandName], [2, "migrate"]);
    const lines = error.message.split("\n");
    assert.match(
      lines[0] ?? "",
      /^The code of tested\/run no longer matches the journal of inv_1\w+, at command 2\.$/,
    );
    assert.equal(lines[1], '  recorded: run "migrate" (deploy.ts:4:9)');
    assert.match(lines[2] ?? "", /^ {2}now: {6}run "notify" \(session\.test\.ts:\d+:\d+\)$/);
    assert.equal(lines[3], "Recorded on deployment dp_old, running on dp_new.");
    assert.equal(
      lines[4],
      'Likely cause: the code has changed: run "notify" was inserted before run "migrate", or has replaced it.',
    );
    assert.match(
      lines.slice(5).join("\n"),
      /1\. Resume the invocation on its original.*--on dp_old\n.*2\. .*\n.*3\. .*restart/,
    );
  });

  test("a removed step and an inserted step", async () => {
    const journal = [INPUT, run(1, "a"), ran(1, 1), run(2, "b"), ran(2, 2)];
    const removed = drive(async (ctx) => ctx.run("b", () => 1), { engine: { journal, deployments } });
    const other = errorIn(await removed.engine.attempt());
    assert.match(
      other.message,
      /Likely cause: the code has changed: run "a" was removed, or moved after run "b"\./,
    );

    const inserted = drive(
      async (ctx) => {
        await ctx.sleep("1s", "wait");
        return ctx.run("a", () => 1);
      },
      { engine: { journal, deployments } },
    );
    assert.match(
      errorIn(await inserted.engine.attempt()).message,
      /Likely cause: the code has changed: sleep "wait" was inserted before run "a"/,
    );
  });

  test("the same code: the handler depends on something that is not recorded", async () => {
    const journal = [INPUT, run(1, "a"), ran(1, 1)];
    const { engine } = drive((ctx) => ctx.run("b", () => 1), { engine: { journal } });
    const { message } = errorIn(await engine.attempt());
    assert.match(message, /depends on something that is not recorded/);
    assert.match(message, /1\. Restore the previous code.*\n.*2\. .*resume inv_1\w+\n.*3\. .*restart/);
  });

  test("a different payload: shows the field that differs", async () => {
    const call: Command = {
      type: MessageType.Call,
      service: "echo",
      handler: "back",
      key: "",
      parameter: encodeValue("old"),
      headers: [],
      invocationIdCompletionId: 1,
      completionId: 2,
    };
    const { engine } = drive((ctx) => ctx.call(echo.back, "new"), {
      engine: { journal: [INPUT, call], deployments },
    });
    const { message, details } = errorIn(await engine.attempt());
    assert.match(message, /difference in parameter\n/);
    assert.equal(details, 'recorded "old", now "new"');
    assert.match(message, /Likely cause: the command's arguments are now computed differently/);
  });

  test("returning before a recorded step, and waiting for something that is not in the journal", async () => {
    const journal = [INPUT, run(1, "a"), ran(1, 1), run(2, "b")];
    const returned = drive(async (ctx) => ctx.run("a", () => 1), { engine: { journal } });
    assert.match(errorIn(await returned.engine.attempt()).message, /recorded: run "b"\n {2}now: {6}return/);

    const waiting = drive(
      async (ctx) => {
        await ctx.run("a", () => 1);
        await ctx.awakeable().promise;
      },
      { engine: { journal } },
    );
    assert.match(
      errorIn(await waiting.engine.attempt()).message,
      /now: {6}wait for ctx\.awakeable\("sign_1[\w-]+"\) without issuing the recorded command/,
    );
  });

  test("awaiting a non-ctx promise between two steps is not a mismatch", async () => {
    const journal = [INPUT, run(1, "a"), ran(1, 1), run(2, "b"), ran(2, 2)];
    const { engine } = drive(
      async (ctx) => {
        const first = await ctx.run("a", () => 0);
        await waitTicks();
        return first + (await ctx.run("b", () => 0));
      },
      { engine: { journal } },
    );
    assert.equal(valueOf(await engine.run()), 3);
  });
});

describe("handler completion", () => {
  test("an operation that the handler never awaited is an error that names it", async () => {
    const { engine } = drive(async (ctx) => {
      void ctx.run("forgotten", () => new Promise(() => {}));
      return "done";
    });
    const error = errorIn(await engine.attempt());
    assert.equal(error.behavior, ErrorBehavior.Pause);
    assert.match(
      error.message,
      /UnawaitedOperationError: the handler returned while ctx\.run\("forgotten"\) was still running/,
    );

    const call = drive(async (ctx) => void ctx.call(echo.back, "x"));
    assert.match(
      errorIn(await call.engine.attempt()).message,
      /ctx\.call\("echo\/back"\).*add `await`, or use ctx\.send/,
    );
  });

  test("the loser of a race and an unawaited send are not errors", async () => {
    const signals: AbortSignal[] = [];
    const { engine } = drive(async (ctx) => {
      void ctx.send(echo.back, "x");
      const slow = ctx.run("slow", ({ signal }) => {
        signals.push(signal);
        return new Promise(() => {});
      });
      return Promise.race([slow, ctx.run("fast", () => "fast")]);
    });
    assert.equal(valueOf(await engine.run()), "fast");
    assert.equal(signals[0]?.aborted, true);
  });

  test("an attempt that crashed between its output and its end replays the same output", async () => {
    const output: Command = { type: MessageType.Output, result: { kind: "value", value: encodeValue(1) } };
    const { engine } = drive(() => 1, { engine: { journal: [INPUT, output] } });
    assert.equal(valueOf(await engine.run()), 1);
    assert.equal(engine.journal.length, 2);

    const failed = drive(() => Promise.reject(new TerminalError("no")));
    assert.equal(failureIn(await failed.engine.run()).message, "no");
    const again = drive(() => Promise.reject(new TerminalError("no")), {
      engine: { journal: failed.engine.journal },
    });
    assert.equal(failureIn(await again.engine.run()).message, "no");
  });
});

describe("undo", () => {
  test("undoes steps in reverse order, and skips steps that failed without effect", async () => {
    const undone: unknown[] = [];
    const undo = (result: unknown): void => void undone.push(result);
    const { engine } = drive(async (ctx) => {
      await ctx.run("a", () => "A", { undo });
      await ctx.run("b", () => Promise.reject(new TerminalError("b")), { undo }).catch(() => {});
      await ctx.run("c", () => "C", { undo: { run: undo, retry: { attempts: 2 } } });
      throw new TerminalError("over");
    });
    assert.equal(failureIn(await engine.run()).message, "over");
    assert.deepEqual(undone, ["C", "A"]);
    assert.deepEqual(
      engine.commands.map((command) => command.name),
      [undefined, "a", "b", "c", "undo c", "undo a", undefined],
    );
  });

  test("does not run when an attempt is retried, or after success", async () => {
    const undone: string[] = [];
    const { engine } = drive(async (ctx) => {
      await ctx.run("a", () => "A", { undo: () => undone.push("a") });
      if (ctx.attempt === 1) throw new Error("transient");
      return "fine";
    });
    assert.equal(valueOf(await engine.run()), "fine");
    assert.deepEqual(undone, []);
  });

  test("lists the steps that could not be undone in the failure, and undoes the rest", async () => {
    const { engine, logged } = drive(async (ctx) => {
      await ctx.run("a", () => 1, { undo: () => undefined });
      await ctx.run("b", () => 1, { undo: () => Promise.reject(new TerminalError("gone")) });
      throw new TerminalError("over");
    });
    const failure = failureIn(await engine.run());
    assert.equal(new Map(failure.metadata).get("holdfast.not-undone"), "b: gone");
    assert.equal(engine.commands.length, 6);
    assert.deepEqual(
      logged.map(({ message }) => message),
      ["these steps were not undone: b: gone"],
    );
  });

  test("skips a step whose failure without effect is recorded while it is being undone", async () => {
    const undo = (): Promise<never> => Promise.reject(new Error("not yet"));
    const { engine } = drive(
      async (ctx) => {
        const step = ctx.run("a", () => Promise.reject(new TerminalError("did nothing")), {
          undo: { run: undo, retry: { initial: "1ms" } },
        });
        step.catch(() => {});
        // The step function has finished after these microtasks. A timer would behave differently in each attempt.
        for (let turn = 0; turn < 10; turn++) await Promise.resolve();
        throw new TerminalError("over");
      },
      // Record the step's outcome only after its undo has failed.
      { engine: { choose: (_ready, { stepFailures }) => (stepFailures.size > 0 ? 0 : -1) } },
    );
    const failure = failureIn(await engine.run());
    assert.equal(failure.message, "over");
    assert.equal(new Map(failure.metadata).get("holdfast.not-undone"), undefined);
  });

  test("undoes a step that a cancellation interrupted, without a result", async () => {
    const undone: unknown[] = [];
    const { engine } = drive(
      (ctx) =>
        ctx.run(
          "slow",
          ({ signal }) =>
            new Promise((_, reject) => signal.addEventListener("abort", () => reject(new Error("aborted")))),
          {
            undo: (result) => void undone.push(result),
          },
        ),
      { engine: { signals: [CANCEL] } },
    );
    assert.deepEqual([failureIn(await engine.run()).code, undone], [409, [undefined]]);
  });
});

describe("cancellation", () => {
  test("rejects all in-flight operations and aborts steps, and later work runs normally", async () => {
    const reasons: unknown[] = [];
    const { engine } = drive(
      async (ctx) => {
        const step = ctx.run("slow", ({ signal }) => {
          signal.addEventListener("abort", () => reasons.push(signal.reason));
          return new Promise(() => {});
        });
        const outcomes = await Promise.allSettled([step, ctx.sleep("1h"), ctx.awakeable().promise]);
        const errors = outcomes.map(
          (outcome) => outcome.status === "rejected" && outcome.reason instanceof CancelledError,
        );
        return [errors, await ctx.run("clean up", () => "clean")];
      },
      {
        engine: {
          signals: [CANCEL],
          choose: (ready) =>
            ready.findIndex((one) => one === CANCEL || one.type === MessageType.RunCompletion),
        },
      },
    );
    assert.deepEqual(valueOf(await engine.run()), [[true, true, true], "clean"]);
    assert.ok(reasons[0] instanceof CancelledError);
  });

  test("is thrown once, by the next wait, if no operation is in flight", async () => {
    const { engine } = drive(
      async (ctx) => {
        await waitTicks();
        const first = await ctx.run("a", () => 1).catch((error: Error) => error.name);
        return [first, await ctx.run("b", () => 2)];
      },
      { engine: { signals: [CANCEL] } },
    );
    assert.deepEqual(valueOf(await engine.run()), ["CancelledError", 2]);
  });

  test("cancels a callee whose id arrives after the cancellation", async () => {
    const { engine } = drive((ctx) => ctx.call(echo.back, "x"), {
      engine: { signals: [CANCEL], choose: (ready) => Math.max(0, ready.indexOf(CANCEL)) },
    });
    const caught = drive(
      async (ctx) => {
        await ctx.call(echo.back, "x").catch(() => {});
        await ctx.run("clean up", () => 1);
        await ctx.run("more", () => 1);
      },
      { engine: { signals: [CANCEL], choose: (ready) => Math.max(0, ready.indexOf(CANCEL)) } },
    );
    assert.equal(failureIn(await engine.run()).message, "Cancelled");
    await caught.engine.run();
    const signals = caught.engine.commands.filter((command) => command.type === MessageType.SendSignal);
    assert.deepEqual(
      signals.map(({ target, index }) => [target, index]),
      [["inv_of_2", 1]],
    );
  });

  test("does not interrupt undo steps when it is repeated", async () => {
    const { engine } = drive(
      async (ctx) => {
        await ctx.run("a", () => 1, { undo: () => waitTicks() });
        await ctx.sleep("1h");
      },
      {
        engine: {
          signals: [CANCEL, CANCEL],
          choose: (ready) => ready.findIndex((one) => one.type !== MessageType.SleepCompletion),
        },
      },
    );
    assert.equal(failureIn(await engine.run()).code, 409);
    assert.ok(engine.commands.some((command) => command.name === "undo a"));
  });
});
