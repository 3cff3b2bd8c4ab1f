import assert from "node:assert/strict";
import { test } from "node:test";

import { ErrorBehavior } from "@holdfast/protocol";

import type { Context } from "../context.ts";
import { PauseError, TerminalError } from "../errors.ts";
import { drive, errorIn, failureIn, valueOf, type DriveOptions } from "../testing/drive-handler.ts";
import { waitTicks } from "../testing/fake-engine.ts";
import { CANCEL } from "../testing/messages.ts";
import { StepExecution, FencingTokenSource, OrphanedExecutions } from "./step-executions.ts";

/** A function that ignores its signal and finishes when the test tells it to. */
class Stubborn {
  readonly events: string[];
  #end: () => void = () => {};

  constructor(events: string[]) {
    this.events = events;
  }

  readonly run = async (): Promise<void> => {
    this.events.push("begins");
    await new Promise<void>((resolve) => {
      this.#end = resolve;
    });
    this.events.push("ends");
  };

  end(): void {
    this.#end();
  }
}

/** Timers that the test fires manually. */
class Timers {
  elapsed = 0;
  #waiting: Array<{ readonly ms: number; readonly callback: () => void }> = [];

  readonly set = (ms: number, callback: () => void): (() => void) => {
    const timer = { ms, callback };
    this.#waiting.push(timer);
    return () => {
      this.#waiting = this.#waiting.filter((other) => other !== timer);
    };
  };

  get waits(): readonly number[] {
    return this.#waiting.map(({ ms }) => ms);
  }

  fire(): void {
    const due = this.#waiting;
    this.#waiting = [];
    this.elapsed += Math.max(0, ...due.map(({ ms }) => ms));
    for (const { callback } of due) callback();
  }
}

function withTimers(timers: Timers): DriveOptions {
  return { environment: { timers, elapsed: () => timers.elapsed, suspendSleepMs: Number.POSITIVE_INFINITY } };
}

test("a step is undone after its function has finished, not when it is aborted", async () => {
  for (const how of ["failure", "cancel"]) {
    const events: string[] = [];
    const eu = new Stubborn(events);
    const timers = new Timers();
    const { engine } = drive(async (ctx) => {
      const switched = ctx.run("eu", eu.run, { undo: () => void events.push("undone") });
      if (how === "failure") throw new TerminalError("us: quota exceeded");
      await switched;
    }, withTimers(timers));
    const session = engine.begin();
    await waitTicks();
    if (how === "cancel") session.receive(CANCEL);
    await waitTicks();
    assert.deepEqual(events, ["begins"], how);
    assert.deepEqual(timers.waits, [30_000]);
    eu.end();
    await waitTicks();
    assert.deepEqual(events, ["begins", "ends", "undone"], how);
  }
});

test("an undo that would wait longer than stopTimeout pauses the invocation, with a suggested fix", async () => {
  const events: string[] = [];
  const timers = new Timers();
  const { engine } = drive(async (ctx) => {
    const eu = new Stubborn(events);
    void ctx.run("eu", eu.run, { undo: () => void events.push("undone"), stopTimeout: "5s" });
    throw new TerminalError("us: quota exceeded");
  }, withTimers(timers));
  engine.begin();
  await waitTicks();
  assert.deepEqual(timers.waits, [5_000]);
  timers.fire();
  await waitTicks();
  const error = errorIn(engine.end ?? assert.fail());
  assert.equal(error.behavior, ErrorBehavior.Pause);
  assert.match(
    error.message,
    /step "eu" cannot be undone yet, because its function ignored the abort signal and is still running after 5s/,
  );
  assert.match(error.message, /`signal`.*`stopTimeout`/);
  assert.deepEqual(events, ["begins"]);
});

test("a step that fails permanently after a timeout is undone, because its function may have completed", async () => {
  const events: string[] = [];
  const eu = new Stubborn(events);
  const timers = new Timers();
  const { engine } = drive(
    (ctx) =>
      ctx.run("eu", eu.run, {
        timeout: "10s",
        retry: { attempts: 1 },
        undo: () => void events.push("undone"),
      }),
    withTimers(timers),
  );
  const end = engine.run();
  await waitTicks();
  timers.fire();
  await waitTicks();
  assert.deepEqual(events, ["begins"]);
  eu.end();
  assert.match(
    failureIn(await end).message,
    /"eu" failed after 1 attempt: TimeoutError: took longer than 10s/,
  );
  assert.deepEqual(events, ["begins", "ends", "undone"]);
});

test("after a timeout, the next execution waits up to one more timeout for the previous one to finish", async () => {
  const events: string[] = [];
  const slow = new Stubborn(events);
  const timers = new Timers();
  const retried = (ctx: Context): unknown =>
    ctx.run("slow", slow.run, { timeout: "10s", retry: { attempts: 2, initial: 0 as never } });
  const { engine } = drive(retried, withTimers(timers));
  engine.begin();
  await waitTicks();
  assert.deepEqual(timers.waits, [10_000]);
  timers.fire(); // The step times out.
  await waitTicks();
  timers.fire(); // The backoff before the next execution ends.
  await waitTicks();
  assert.deepEqual([events, timers.waits], [["begins"], [10_000]]);
  slow.end();
  await waitTicks();
  assert.deepEqual(events, ["begins", "ends", "begins"]);
});

test("when one of several steps fails, the others are not executed again", async () => {
  const executions = new Map<string, number>();
  const count = (name: string): number => {
    executions.set(name, (executions.get(name) ?? 0) + 1);
    return executions.get(name) ?? 0;
  };
  const events: string[] = [];
  const long = new Stubborn(events);
  const timers = new Timers();
  const { engine } = drive(
    (ctx) =>
      Promise.all([
        ctx.run("flaky", async () => {
          if (count("flaky") === 1) throw new Error("503");
          return "sent";
        }),
        ctx.run("short", async () => {
          await waitTicks(3);
          return count("short");
        }),
        ctx.run("long", async () => {
          count("long");
          await long.run();
          return "done";
        }),
      ]),
    withTimers(timers),
  );
  const first = engine.attempt();
  await waitTicks();
  timers.fire(); // The attempt stops waiting for "long". The function keeps running.
  assert.equal(errorIn(await first).relatedCommandName, "flaky");
  const second = engine.run();
  await waitTicks();
  long.end();
  assert.deepEqual(valueOf(await second), ["sent", 1, "done"]);
  assert.deepEqual(Object.fromEntries(executions), { flaky: 2, short: 1, long: 1 });
});

test("a failing step that lost a race does not delay the handler", async () => {
  let charges = 0;
  const { engine } = drive(async (ctx) => {
    const price = await Promise.race([
      ctx.run("price from A", () => 10),
      ctx.run("price from B", () => Promise.reject(new Error("503"))),
    ]);
    await ctx.run("charge", async () => {
      charges += 1;
      await waitTicks(5);
    });
    return price;
  }, withTimers(new Timers()));
  assert.equal(valueOf(await engine.run(2)), 10);
  assert.deepEqual([charges, engine.attempts], [1, 1]);
});

test("a failed step ends its attempt immediately if the handler has not moved on, and a pause waits only for steps", async () => {
  const flaky = (error: Error) => (ctx: Context) =>
    Promise.race([ctx.run("flaky", () => Promise.reject(error)), ctx.sleep("1h"), ctx.signal("stop")]);
  for (const error of [new Error("503"), new PauseError("look")]) {
    const { engine } = drive(flaky(error), withTimers(new Timers()));
    engine.begin();
    await waitTicks();
    const { awaiting } = errorIn(engine.end ?? assert.fail("the attempt goes on"));
    assert.deepEqual(awaiting, { completions: [2], signals: [1], namedSignals: [["stop", 0]] });
  }
});

test("a failing undo does not wait for the operations that its handler was awaiting", async () => {
  const { engine } = drive(async (ctx) => {
    const failure = ctx.run("us", () => Promise.reject(new TerminalError("quota exceeded")));
    const undo = (): Promise<void> => Promise.reject(new Error("503"));
    await Promise.all([ctx.run("eu", () => 1, { undo }), ctx.sleep("1h"), ctx.signal("stop"), failure]);
  }, withTimers(new Timers()));
  const { message, awaiting } = errorIn(await engine.attempt());
  assert.deepEqual([message, awaiting], ['step "undo eu": Error: 503', undefined]);
});

test("a function's result is resolved like `await` does, including a thenable that is not a promise", async () => {
  const later = (value: unknown): unknown => ({
    // oxlint-disable-next-line unicorn/no-thenable -- imitates a query builder
    then: (resolve: (value: unknown) => void) => resolve(value),
  });
  const callable = Object.assign(() => 0, later("callable"));
  const broken = {
    // oxlint-disable-next-line unicorn/no-thenable -- imitates a query builder
    then: () => {
      throw new TerminalError("broken");
    },
  };
  const { engine } = drive(async (ctx) => {
    const results: unknown[] = [];
    for (const returned of [later(1), later(later(2)), later(Promise.resolve(3)), callable, broken]) {
      const step = ctx.run("step", () => returned as number);
      results.push(await step.catch((error: Error) => error.message));
    }
    return results;
  });
  assert.deepEqual(valueOf(await engine.run()), [1, 2, 3, "callable", "broken"]);
});

test("executions that no attempt claims are aborted and dropped, even after an already aborted one", () => {
  const left = new OrphanedExecutions();
  const execution = (invocationId: string): StepExecution => {
    const of = { completionId: 1, attempt: 1, fencingToken: 1, startedAt: 0, stopTimeoutMs: 10 };
    const startedBy = { environment: {}, listenerFailed: assert.ifError };
    return new StepExecution({ startedBy, group: invocationId, invocationId, ...of });
  };
  const [stopped, requested, last] = [execution("a"), execution("b"), execution("c")];
  stopped.abort(new Error("cancelled"), 0);
  for (const one of [stopped, requested]) left.add(one, 0);
  left.add(last, 3_600_000);
  assert.deepEqual([left.invocationIds(), requested.isAborted], [["c"], true]);
});

test("a new attempt replaces one whose engine is gone, and waits for the executions that it started", async () => {
  const events: string[] = [];
  const lead = new Stubborn(events);
  const { engine } = drive((ctx) => ctx.run("lead", lead.run), withTimers(new Timers()));
  engine.begin();
  await waitTicks();
  engine.begin();
  await waitTicks();
  assert.deepEqual(events, ["begins"]);
  lead.end();
  await waitTicks();
  assert.deepEqual(events, ["begins", "ends", "begins"]);
});

test("fencing tokens increase with every execution, including across attempts", async () => {
  const tokens: number[] = [];
  const { engine } = drive(async (ctx) => {
    for (const name of ["a", "b"]) {
      await ctx.run(
        name,
        ({ fencingToken, attempt }) => {
          tokens.push(fencingToken);
          if (attempt === 1) throw new Error("once");
        },
        { retry: { attempts: 2 } },
      );
    }
    await ctx.run("c", ({ fencingToken }) => {
      tokens.push(fencingToken);
      if (tokens.length < 6) throw new Error("once");
    });
  });
  await engine.run();
  assert.equal(tokens.length, 6);
  assert.deepEqual(
    tokens,
    [...new Set(tokens)].toSorted((a, b) => a - b),
  );
});

test("concurrent executions never reach the tokens of the next attempt, however many there are", () => {
  const first = new FencingTokenSource({ fence: 10, attempt: 1 });
  const tokens = Array.from({ length: 20_000 }, () => first.next());
  assert.ok(tokens.every((token, index) => index === 0 || token >= (tokens[index - 1] ?? 0)));
  assert.ok(new FencingTokenSource({ fence: 11, attempt: 2 }).next() > (tokens.at(-1) ?? 0));
});

test("sequential steps have distinct tokens, however many there are", () => {
  const tokens = new FencingTokenSource({ fence: 10, attempt: 1 });
  let last = 0;
  for (let step = 1; step <= 20_000; step++) {
    const token = tokens.next();
    assert.ok(token > last);
    last = token;
    tokens.proposed(step);
    tokens.acknowledged(step);
  }
  // The log has one position for each acknowledgement.
  assert.ok(new FencingTokenSource({ fence: 20_011, attempt: 2 }).next() > last);
});

test("results proposed together count as one position, because the log may store them at one position", () => {
  const first = new FencingTokenSource({ fence: 10, attempt: 1 });
  for (let step = 1; step <= 100; step++) first.proposed(step);
  for (let step = 1; step <= 100; step++) first.acknowledged(step);
  assert.ok(new FencingTokenSource({ fence: 12, attempt: 2 }).next() > first.next());
});

test("tokens are ordered by attempt if the engine sends no position", () => {
  const first = new FencingTokenSource({ attempt: 1 });
  first.proposed(1);
  first.acknowledged(1);
  const last = Array.from({ length: 20_000 }, () => first.next()).at(-1) ?? 0;
  assert.ok(new FencingTokenSource({ attempt: 2 }).next() > last);
});
