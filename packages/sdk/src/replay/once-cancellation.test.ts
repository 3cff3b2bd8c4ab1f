/** A handler receives a cancellation once, whether it arrives during a `ctx` wait or during a timer before that wait. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";

import { MessageType, type Command, type JournalMessage } from "@holdfast/protocol";

import type { Context } from "../context.ts";
import { TerminalError } from "../errors.ts";
import { drive, failureIn, valueOf } from "../testing/drive-handler.ts";
import { waitTicks, type FakeEngine } from "../testing/fake-engine.ts";
import { CANCEL, INPUT } from "../testing/messages.ts";
import { echo } from "../testing/replay-programs.ts";

type Handler = (ctx: Context) => Promise<unknown>;

const HOUR_MS = 3_600_000;

/** A promise that is not from `ctx`. A replay delivers its cancellation before this resolves. */
const timer = (): Promise<void> => waitTicks(2);

function replay(handler: Handler, journal: readonly JournalMessage[]): FakeEngine {
  return drive(handler, { engine: { journal }, environment: { timers: { set: () => () => {} } } }).engine;
}

/** Completes all operations that it can, and cancels the invocation once the handler is past its timers. */
async function cancelLive(handler: Handler): Promise<FakeEngine> {
  let idle = 0;
  const choose = (ready: readonly JournalMessage[]): number | undefined => {
    const other = ready.findIndex((one) => one !== CANCEL);
    idle = other >= 0 ? 0 : idle + 1;
    return other >= 0 ? other : idle > 3 && ready.length > 0 ? 0 : undefined;
  };
  const { engine } = drive(handler, { engine: { signals: [CANCEL], choose } });
  await engine.attempt();
  return engine;
}

function withCleanup(wait: Handler, beforeCleanup?: () => Promise<void>): Handler {
  return (ctx) =>
    wait(ctx).catch(async () => {
      await beforeCleanup?.();
      await ctx.run("release", () => {});
      await ctx.sleep("1s");
      return "cleaned up";
    });
}

function namesOf({ commands }: FakeEngine): string[] {
  return commands.map((one) => `${one.type} ${one.name} ${"completionId" in one ? one.completionId : ""}`);
}

const afterRace =
  (loser: "first" | "last"): Handler =>
  async (ctx) => {
    await timer();
    const starts = [() => ctx.signal("early"), () => ctx.sleep("1s")];
    await Promise.race((loser === "last" ? starts.toReversed() : starts).map((start) => start()));
    await timer();
    await ctx.signal("never");
  };

const awakeableAfterTimer: Handler = async (ctx) => {
  const { promise } = ctx.awakeable();
  await ctx.run("ask", () => {});
  await timer();
  await promise;
};

const waits: Readonly<Record<string, Handler>> = {
  "a signal after a race that a signal lost": afterRace("first"),
  "a signal after a race whose loser began last": afterRace("last"),
  "a signal after a race of three": async (ctx) => {
    await Promise.race([ctx.signal("a"), ctx.signal("b"), ctx.run("c", () => {})]);
    await timer();
    await ctx.signal("never");
  },
  "a signal after a race of derived promises": async (ctx) => {
    await Promise.race([ctx.signal("a").then(String), (async () => await ctx.run("b", () => {}))()]);
    await timer();
    await ctx.signal("never");
  },
  "a signal after a race of existing promises, while another branch awaits": async (ctx) => {
    const [a, b, c] = [ctx.signal("a"), ctx.run("b", () => {}), ctx.run("c", () => {})];
    await Promise.all([(async () => await c)(), Promise.race([a, b])]);
    await timer();
    await ctx.signal("never");
  },
  "a signal after a timer, during which a listener would read the reason": async (ctx) => {
    const listener = (): void => void ctx.cancelSignal.reason;
    ctx.cancelSignal.addEventListener("abort", listener);
    await timer().finally(() => ctx.cancelSignal.removeEventListener("abort", listener));
    await ctx.signal("never");
  },
  "a signal after a race of a step that had already completed": async (ctx) => {
    const step = ctx.run("a", () => {});
    await step;
    await Promise.race([step, ctx.signal("early")]);
    await timer();
    await ctx.signal("never");
  },
  "an event after a race that a wait for the same event lost": async (ctx) => {
    await Promise.race([ctx.waitFor({ name: "never" }, ""), ctx.run("a", () => {})]);
    await timer();
    await ctx.waitFor({ name: "never" }, "");
  },
  "the loser of a race": async (ctx) => {
    const signal = ctx.signal("never");
    await Promise.race([signal, ctx.sleep("1s")]);
    await timer();
    await signal;
  },
  "an awakeable that it created before": awakeableAfterTimer,
  "any of two signals": (ctx) => timer().then(() => Promise.any([ctx.signal("a"), ctx.signal("b")])),
  "two signals that it catches separately": (ctx) =>
    timer().then(() => Promise.any([ctx.signal("a").catch(Promise.reject.bind(Promise)), ctx.signal("b")])),
  "a timer with ctx.cancelSignal": (ctx) => delay(HOUR_MS, undefined, { signal: ctx.cancelSignal }),
  "a timer with ctx.cancelSignal after another timer": (ctx) =>
    timer().then(() => delay(HOUR_MS, undefined, { signal: ctx.cancelSignal })),
  "timers, and checks ctx.cancelSignal between them": async (ctx) => {
    for (;;) await timer().then(() => ctx.cancelSignal.throwIfAborted());
  },
  "a signal after a Promise.any": async (ctx) => {
    await Promise.any([ctx.signal("early"), ctx.sleep("1s")]);
    await timer();
    await ctx.signal("never");
  },
  "a Promise.any of which one operand has failed": (ctx) =>
    Promise.any([ctx.signal("never"), ctx.run("a", () => Promise.reject(new TerminalError("no")))]),
  "a race beside a step": (ctx) =>
    Promise.all([ctx.run("a", () => {}), Promise.race([ctx.signal("b"), ctx.signal("c")])]),
  "the second of two races": (ctx) =>
    Promise.all([
      Promise.race([ctx.run("a", () => {}), ctx.signal("b")]),
      Promise.race([ctx.signal("c"), ctx.signal("d")]),
    ]),
  "the rest of a Promise.all": (ctx) => Promise.all([ctx.signal("never"), ctx.run("a", () => {})]),
};

describe("the first run and every replay clean up once", () => {
  for (const [name, wait] of Object.entries(waits)) {
    for (const beforeCleanup of [undefined, timer]) {
      test(`if the handler awaits ${name}${beforeCleanup ? ", and a timer precedes the cleanup" : ""}`, async () => {
        const handler = withCleanup(wait, beforeCleanup);
        const live = await cancelLive(handler);
        assert.equal(live.end && valueOf(live.end), "cleaned up");
        for (let length = live.journal.indexOf(CANCEL) + 1; length <= live.journal.length; length++) {
          const engine = replay(handler, live.journal.slice(0, length));
          // After several timers in a row, the fake engine requests a suspension.
          const first = await engine.attempt();
          const end = first.kind === "suspended" ? await engine.run() : first;
          assert.equal(valueOf(end), "cleaned up", `from ${length}`);
          assert.deepEqual(namesOf(engine), namesOf(live));
        }
      });
    }
  }
});

for (const [name, wait] of [
  ["sleep", (ctx: Context) => ctx.sleep("1s")],
  ["wait for an event", (ctx: Context) => ctx.waitFor({ name: "never" }, "")],
] as const) {
  test(`the next ${name} throws if the cancellation arrives during a timer after a race with a timeout`, async () => {
    const handler: Handler = async (ctx) => {
      await Promise.race([ctx.run("a", () => {}).then(String), ctx.sleep("1h")]);
      await timer();
      await wait(ctx);
    };
    const { journal } = await cancelLive(handler);
    const firstResult = journal.findIndex(({ type }) => type === MessageType.RunCompletion);
    const engine = replay(handler, [...journal.slice(0, firstResult + 1), CANCEL]);
    assert.equal(failureIn(await engine.attempt()).code, 409);
  });
}

test("a replay of the cleanup receives the same signals as the first run", async () => {
  const handler: Handler = async (ctx) => {
    let count = 0;
    try {
      for (;;) {
        await Promise.race([ctx.signal("item"), ctx.signal("done")]);
        count += 1;
        await timer();
      }
    } catch {
      await ctx.run("release", () => {});
      return count;
    }
  };
  const item = {
    type: MessageType.Signal,
    signalName: "item",
    toNewest: true,
    result: { kind: "void" },
  } as const;
  const release = {
    type: MessageType.Run,
    completionId: 1,
    name: "release",
    cancelsBefore: 1,
    waitsBeforeCancel: 8,
  } as const;
  assert.equal(valueOf(await replay(handler, [INPUT, item, item, item, CANCEL, release]).run()), 3);
});

test("cleanup that starts with a timer can wait for a signal if no race could have absorbed the error", async () => {
  const handler: Handler = (ctx) =>
    ctx.signal("never").catch(() => timer().then(() => ctx.signal("acknowledged")));
  assert.equal((await replay(handler, [INPUT, CANCEL]).run()).kind, "suspended");
});

test("a wait in the background does not absorb the cancellation in a replay of the cleanup", async () => {
  const handler = withCleanup(async (ctx) => {
    ctx.signal("stop").catch(() => {});
    await timer();
    await ctx.signal("never");
  });
  const { journal } = await cancelLive(handler);
  const engine = replay(handler, journal.slice(0, journal.indexOf(CANCEL) + 2));
  assert.equal(valueOf(await engine.run()), "cleaned up");
});

test("a replay that reaches its recorded undo step with fewer waits runs that step", async () => {
  let undone = 0;
  const handlerThat =
    (wait: Handler): Handler =>
    async (ctx) => {
      await ctx.run("reserve", () => {}, { undo: () => void (undone += 1) });
      await wait(ctx);
    };
  const { journal } = await cancelLive(handlerThat((ctx) => ctx.signal("approval")));
  const changed = handlerThat(() => Promise.reject(new TerminalError("withdrawn")));
  const end = await replay(changed, journal.slice(0, journal.indexOf(CANCEL) + 2)).run();
  assert.deepEqual([failureIn(end).message, undone], ["withdrawn", 2]);
});

test("the commands after a cancellation record the waits that preceded it", async () => {
  const { commands } = await cancelLive(withCleanup(afterRace("first")));
  assert.equal(commands.find(({ name }) => name === "release")?.waitsBeforeCancel, 2);
});

test("consecutive races over existing promises are not treated as one race, so the cleanup can sleep", async () => {
  const { end } = await cancelLive(async (ctx) => {
    const [deadline, ...jobs] = [ctx.signal("deadline"), ctx.run("quick", () => {}), ctx.signal("slow")];
    await Promise.all(jobs.map((job) => Promise.race([job, deadline]))).catch(timer);
    await ctx.sleep("1s");
    return "cleaned up";
  });
  assert.equal(end && valueOf(end), "cleaned up");
});

test("an awakeable that is awaited after a step has not lost a race, so the cleanup can sleep", async () => {
  const { end } = await cancelLive(async (ctx) => {
    await awakeableAfterTimer(ctx).catch(timer);
    await ctx.sleep("1s");
    return "cleaned up";
  });
  assert.equal(end && valueOf(end), "cleaned up");
});

test("a signal that is derived from ctx.cancelSignal does not reject the cleanup", async () => {
  const handler = withCleanup((ctx) =>
    delay(HOUR_MS, undefined, { signal: AbortSignal.any([ctx.cancelSignal]) }),
  );
  assert.equal(valueOf(await replay(handler, [INPUT, CANCEL]).attempt()), "cleaned up");
});

test("an abort listener that runs steps leaves the cancellation pending", async () => {
  const handler: Handler = async (ctx) => {
    const notified = Promise.withResolvers<void>();
    const notify = async (): Promise<void> => {
      await ctx.run("first", () => {});
      await ctx.run("second", () => {});
    };
    ctx.cancelSignal.addEventListener("abort", () => void notify().then(notified.resolve, notified.resolve));
    await notified.promise;
    await ctx.run("charge", () => assert.fail());
  };
  const engine = replay(handler, [INPUT, CANCEL]);
  assert.deepEqual([failureIn(await engine.attempt()).code, engine.commands[2]?.name], [409, "second"]);
});

test("the next wait throws if a listener has only read the reason", async () => {
  const handler: Handler = async (ctx) => {
    ctx.cancelSignal.addEventListener("abort", () => void ctx.cancelSignal.reason);
    await timer();
    await ctx.signal("never");
  };
  assert.equal(failureIn(await replay(handler, [INPUT, CANCEL]).attempt()).code, 409);
});

test("the next wait throws if the handler has only derived a signal from the aborted one", async (t) => {
  // The SDK needs a stack trace to detect this, regardless of the application's stack trace limit.
  const { stackTraceLimit } = Error;
  t.after(() => void (Error.stackTraceLimit = stackTraceLimit));
  Error.stackTraceLimit = 0;
  const handler: Handler = async (ctx) => {
    await timer();
    AbortSignal.any([ctx.cancelSignal]);
    await ctx.signal("never");
  };
  assert.equal(failureIn(await replay(handler, [INPUT, CANCEL]).attempt()).code, 409);
});

test("a handler that has only checked ctx.cancelSignal runs its steps, and its next wait throws", async () => {
  const handler: Handler = async (ctx) => {
    await timer();
    if (ctx.cancelSignal.aborted) await ctx.run("release", () => {});
    await ctx.signal("never");
  };
  const engine = replay(handler, [INPUT, CANCEL]);
  assert.deepEqual([failureIn(await engine.attempt()).code, engine.commands[1]?.name], [409, "release"]);
});

describe("ctx.send with a pending cancellation", () => {
  const sends = ({ commands }: FakeEngine): number =>
    commands.filter(({ type }) => type === MessageType.OneWayCall).length;

  test("sends, and leaves the cancellation to the next step if it is not awaited", async () => {
    const handler: Handler = async (ctx) => {
      await timer();
      // The SDK does not report this rejection, but the test runner would.
      void Promise.prototype.then.call(ctx.send(echo.back, "x"), undefined, () => {});
      await ctx.run("charge", () => assert.fail());
    };
    const first = replay(handler, [INPUT, CANCEL]);
    assert.deepEqual([failureIn(await first.attempt()).code, sends(first)], [409, 1]);
    const second = replay(handler, first.journal.slice(0, 3));
    assert.deepEqual([failureIn(await second.attempt()).code, sends(second)], [409, 1]);
  });

  test("sends, and throws the cancellation once if it is awaited", async () => {
    const engine = replay(
      withCleanup((ctx) => timer().then(() => ctx.send(echo.back, "x"))),
      [INPUT, CANCEL],
    );
    assert.deepEqual([valueOf(await engine.attempt()), sends(engine)], ["cleaned up", 1]);
  });
});

describe("a journal from an older SDK replays", () => {
  const step = (completionId: number, name: string): Command => ({
    type: MessageType.Run,
    completionId,
    name,
  });
  const ran = { type: MessageType.RunCompletion, completionId: 1, result: { kind: "void" } } as const;

  test("if the cancellation rejected only the first of two steps", async () => {
    const engine = replay(
      async (ctx) => {
        await timer();
        const results = await Promise.allSettled([ctx.run("a", () => {}), ctx.run("b", () => {})]);
        return results.map(({ status }) => status);
      },
      [INPUT, CANCEL, step(2, "b")],
    );
    assert.deepEqual(valueOf(await engine.attempt()), ["rejected", "fulfilled"]);
  });

  for (const [times, recorded, outcome] of [
    ["once", step(2, "release"), "fulfilled"],
    ["twice", step(3, "refund"), "rejected"],
  ] as const) {
    test(`if the cancellation was thrown ${times}`, async () => {
      const engine = replay(
        async (ctx) => {
          await awakeableAfterTimer(ctx).catch(() => {});
          const [release] = await Promise.allSettled([ctx.run("release", () => {})]);
          await ctx.run("refund", () => {});
          return release.status;
        },
        [INPUT, step(1, "ask"), ran, CANCEL, recorded],
      );
      assert.equal(valueOf(await engine.attempt()), outcome);
    });
  }

  test("if its cleanup is marked like a command that was in flight", async () => {
    const journal = [
      INPUT,
      step(1, "ask"),
      ran,
      CANCEL,
      { ...step(2, "release"), isAlongside: true } as const,
    ];
    const handler: Handler = async (ctx) => {
      await ctx.run("ask", () => {});
      return ctx.signal("never").catch(() => ctx.run("release", () => "released"));
    };
    assert.equal(valueOf(await drive(handler, { engine: { journal } }).engine.attempt()), "released");
  });

  test("if its cleanup is waiting for a signal after a timer", async () => {
    const signal = { type: MessageType.Signal, signalName: "ack", result: { kind: "void" } } as const;
    const handler: Handler = (ctx) =>
      Promise.all([ctx.run("a", () => {}), ctx.signal("never")]).catch(async () => {
        await timer();
        await ctx.signal("ack");
        return ctx.run("refund", () => "refunded");
      });
    assert.equal(
      valueOf(await replay(handler, [INPUT, step(1, "a"), ran, CANCEL, signal]).run()),
      "refunded",
    );
  });

  test("if the loser of a race absorbed the cancellation", async () => {
    const signal = { type: MessageType.Signal, signalName: "late", result: { kind: "void" } } as const;
    const engine = replay(
      async (ctx) => {
        await Promise.race([ctx.signal("early"), ctx.run("a", () => {})]);
        await timer();
        await ctx.signal("late");
        return ctx.run("b", () => "done");
      },
      [INPUT, step(1, "a"), ran, CANCEL, signal, step(2, "b")],
    );
    assert.equal(valueOf(await engine.attempt()), "done");
  });
});
