/** Contract tests for sessions between the engine and handlers. Every transport must pass them. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { hasUnstoredResult } from "@holdfast/engine";
import { MessageType } from "@holdfast/protocol";
import { CancelledError, handler, object, service, type Context } from "@holdfast/sdk";
import { Gate, until } from "@holdfast/testkit";

import { checkOutcomes } from "./step-outcomes.contract.ts";
import {
  quickRetries,
  SessionWorld,
  settle,
  type CheckSession,
  type ConnectHandlers,
} from "./testing/session-harness.ts";

/** `endsAtWaits` is true if each attempt is one request, so that every wait and every step ends the attempt. */
export type WireTraits = { readonly endsAtWaits?: boolean };

/** Each test gets its own engine and handlers. */
export function sessionContract(name: string, reach: ConnectHandlers, traits: WireTraits = {}): void {
  const check: CheckSession = (title, body) =>
    void it(title, (t) =>
      body(async (services, options) => {
        const world = await SessionWorld.open(await reach(services), options);
        t.after(() => world.close());
        return world;
      }),
    );

  describe(`sessions ${name}:`, () => {
    checkReplay(check, traits);
    checkAcknowledgement(check);
    checkSchemas(check, traits);
    checkOutcomes(check);
    checkSuspension(check);
    checkCancellation(check);
    checkPressure(check, traits);
    checkLimits(check, traits);
  });
}

function checkSchemas(check: CheckSession, { endsAtWaits = false }: WireTraits): void {
  check("an asynchronous schema runs once for each value", async (open) => {
    let drawn = 0;
    const schema = { "~standard": { validate: () => settle().then(() => ({ value: ++drawn })) } };
    const flow = service("flow", {
      go: handler({ input: schema }, async (ctx, input) => {
        ctx.sendSignal(ctx.invocationId, "next");
        const signal = await ctx.signal("next", { schema });
        const inStep = await ctx.run("use", () => [input, signal]);
        await ctx.sleep("1ms");
        return [inStep, [input, signal]].join(" ");
      }),
    });
    const world = await open([flow]);
    assert.equal(await world.client.call(flow.go), "1,2 1,2");
    assert.equal(drawn, 2);
  });

  check(
    "a schema default is durable before a step uses it, and is not recorded if the handler only returns",
    async (open) => {
      let drawn = 0;
      const validate = () => {
        drawn += 1;
        if (drawn === 1) world.log.isHeld = true;
        return { value: drawn };
      };
      const input = { "~standard": { validate } };
      const used: unknown[] = [];
      const flow = service("flow", {
        use: handler({ input }, async (ctx, number) => {
          for (const name of ["one", "two"]) await ctx.run(name, () => void used.push(number));
        }),
        echo: handler({ input }, (_ctx, number) => number),
      });
      const world = await open([flow]);
      const { invocationId } = await world.client.send(flow.use);
      await until(() => world.row(invocationId).commandCount === 2, "the first step's command");
      await world.crash();
      await world.client.handle(invocationId).attach();
      assert.deepEqual(used, [2, 2]);
      assert.equal(drawn, 2);
      if (!endsAtWaits) assert.equal(world.row(invocationId).attempt, 2);

      const echo = await world.client.send(flow.echo);
      assert.equal(await echo.attach(), 3);
      assert.equal(world.row(echo.invocationId).attempt, 1);
      assert.equal(world.row(echo.invocationId).journalLength, 2);
    },
  );
}

function checkReplay(check: CheckSession, { endsAtWaits = false }: WireTraits): void {
  check("a handler resumes with its recorded results after an engine crash", async (open) => {
    const ran: string[] = [];
    const gate = new Gate();
    const flow = service("flow", {
      go: async (ctx) => {
        const results: string[] = [];
        for (const name of ["one", "two", "three"]) {
          const run = async (): Promise<string> => {
            ran.push(name);
            if (name === "two" && gate.arrivals === 0) await gate.pass();
            return `result of ${name}`;
          };
          // The execution from before the crash stays blocked at the gate. The next execution must not wait for it.
          results.push(await ctx.run(name, run, { stopTimeout: "1ms" }));
        }
        return results;
      },
    });
    const world = await open([flow]);
    const { invocationId } = await world.client.send(flow.go);
    await until(() => gate.arrivals === 1 && world.row(invocationId).journalLength === 4, "the second step");
    await world.crash();
    const outcome = await world.client.handle<string[]>(invocationId).attach();
    assert.deepEqual(outcome, ["result of one", "result of two", "result of three"]);
    assert.deepEqual(ran, ["one", "two", "two", "three"]);
    assert.equal(world.row(invocationId).attempt, endsAtWaits ? 5 : 2);
    gate.open();
    await settle();
    assert.deepEqual(ran, ["one", "two", "two", "three"], "the attempt of the crashed engine does not go on");
  });

  check("a result is stored once, and is both the outcome and in the journal", async (open) => {
    const result = "result ".repeat(10_000);
    const flow = service("flow", { go: async () => Promise.resolve(result) });
    const world = await open([flow]);
    const { invocationId } = await world.client.send(flow.go);
    await world.client.handle<string>(invocationId).attach();
    await world.engine.checkpoint();
    assert.ok(world.storedBytes < 1.5 * result.length, `${world.storedBytes} bytes`);
    await world.crash();
    assert.equal(await world.client.handle<string>(invocationId).attach(), result);
    const output = world.journal(invocationId).at(-1);
    assert.ok(output?.type === MessageType.Output && output.result.kind === "value");
    assert.equal(Buffer.from(output.result.value).toString(), JSON.stringify(result));
  });
}

function checkAcknowledgement(check: CheckSession): void {
  check("a handler receives a step's result only once it is durable", async (open) => {
    const gate = new Gate();
    const passed: string[] = [];
    const flow = service("flow", {
      go: async (ctx) => {
        const result = await ctx.run("charge", async () => {
          await gate.pass();
          return "charged";
        });
        passed.push(result);
        return result;
      },
    });
    const world = await open([flow]);
    const handle = await world.client.send(flow.go);
    await until(() => gate.arrivals === 1, "the step");
    world.log.isHeld = true;
    gate.open();
    await until(() => world.row(handle.invocationId).journalLength === 3, "its result in the tables");
    await settle();
    assert.deepEqual(passed, []);
    world.log.resume();
    assert.equal(await handle.attach(), "charged");
    assert.deepEqual(passed, ["charged"]);
  });

  check("a result that was not durable when the engine crashed is recomputed", async (open) => {
    let runs = 0;
    const gate = new Gate();
    const flow = service("flow", {
      go: async (ctx) =>
        ctx.run("charge", async () => {
          runs += 1;
          if (runs === 1) await gate.pass();
          return runs;
        }),
    });
    const world = await open([flow]);
    const { invocationId } = await world.client.send(flow.go);
    await until(() => gate.arrivals === 1 && world.row(invocationId).commandCount === 2, "the step");
    world.log.isHeld = true;
    gate.open();
    await until(() => world.row(invocationId).journalLength === 3, "its result in the tables");
    await world.crash();
    assert.equal(await world.client.handle(invocationId).attach(), 2);
  });

  check(
    "a handler does not receive a call result or an awakeable result before it is durable",
    async (open) => {
      const heard: string[] = [];
      const flow = service("flow", {
        go: async (ctx) => {
          const { promise } = ctx.awakeable<string>();
          heard.push(await promise);
        },
      });
      const world = await open([flow]);
      const handle = await world.client.send(flow.go);
      await until(() => world.status(handle.invocationId) === "running", "the attempt");
      await settle();
      world.log.isHeld = true;
      const settled = world.signal(handle.invocationId, 17, "now");
      await settle();
      assert.deepEqual(heard, []);
      world.log.resume();
      await settled;
      await handle.attach();
      assert.deepEqual(heard, ["now"]);
    },
  );
}

const QUICK: WorldOptions = { settings: { inactivityTimeoutMs: 1 } };

function checkSuspension(check: CheckSession): void {
  check("a waiting handler is suspended, released from memory, and resumed", async (open) => {
    const memory = { begun: 0, current: 0 };
    const flow = service("flow", {
      go: async (ctx) => {
        memory.begun += 1;
        memory.current += 1;
        ctx.abortSignal.addEventListener("abort", () => (memory.current -= 1));
        const { promise } = ctx.awakeable<string>();
        const value = await promise;
        memory.current -= 1;
        return value;
      },
    });
    const world = await open([flow], QUICK);
    const handles = await Promise.all(Array.from({ length: 10 }, () => world.client.send(flow.go)));
    await until(() => memory.begun === 10 && memory.current === 0, "an empty handler process");
    await until(
      () => handles.every(({ invocationId }) => world.status(invocationId) === "suspended"),
      "suspension",
    );
    assert.equal(world.engine.health().runningAttempts, 0);
    for (const { invocationId } of handles) await world.signal(invocationId, 17, invocationId);
    for (const handle of handles) assert.equal(await handle.attach(), handle.invocationId);
    assert.equal(memory.current, 0);
  });

  check("a notification that arrives while a handler is suspending is not lost", async (open) => {
    const gate = new Gate();
    const flow = service("flow", {
      go: async (ctx) => {
        await gate.pass();
        return Promise.race([ctx.signal<string>("go"), ctx.sleep("1h")]);
      },
    });
    const world = await open([flow], QUICK);
    const handle = await world.client.send(flow.go);
    await until(() => gate.arrivals === 1, "the attempt");
    // The signal enters the journal before the suspension, but the handler cannot have received it.
    world.log.isHeld = true;
    const sent = world.signal(handle.invocationId, "go", "late");
    gate.open();
    await until(() => world.engine.health().runningAttempts === 0, "the suspension");
    world.log.resume();
    await sent;
    assert.equal(await handle.attach(), "late");
    assert.equal(world.row(handle.invocationId).attempt, 2);
  });

  check("a repeatedly suspended handler is not resumed unnecessarily", async (open) => {
    const flow = service("flow", {
      go: async (ctx) => {
        const { promise } = ctx.awakeable<string>();
        return promise;
      },
    });
    const world = await open([flow], QUICK);
    const { invocationId } = await world.client.send(flow.go);
    await until(() => world.status(invocationId) === "suspended", "suspension");
    await settle();
    assert.equal(world.row(invocationId).attempt, 1);
  });
}

function checkCancellation(check: CheckSession): void {
  check("a cancel aborts the running step and surfaces at the await", async (open) => {
    const gate = new Gate();
    const seen: string[] = [];
    const flow = service("flow", {
      go: async (ctx) => {
        try {
          await ctx.run("long", ({ signal }) => {
            signal.addEventListener("abort", () => seen.push("signal"));
            return gate.pass(signal);
          });
        } catch (error) {
          seen.push(error instanceof CancelledError ? "cancelled" : String(error));
          throw error;
        }
      },
    });
    const world = await open([flow]);
    const handle = await world.client.send(flow.go);
    await until(() => gate.arrivals === 1, "the step");
    await handle.cancel();
    await assert.rejects(handle.attach(), { code: 409 });
    assert.deepEqual(seen, ["signal", "cancelled"]);
  });

  check("a cancel wakes an invocation that is suspended or backing off", async (open) => {
    const flow = service("flow", {
      sleep: async (ctx) => ctx.sleep("1h"),
      fail: handler({ retry: { initial: "1h", max: "1h" } }, async (ctx: Context) => {
        if (ctx.attempt === 1) throw new Error("down");
        await ctx.sleep("1h");
      }),
    });
    const world = await open([flow]);
    for (const [target, status] of [
      [flow.sleep, "suspended"],
      [flow.fail, "backing-off"],
    ] as const) {
      const handle = await world.client.send(target);
      await until(() => world.status(handle.invocationId) === status, status);
      await handle.cancel();
      await assert.rejects(handle.attach(), { code: 409, message: /cancelled/i });
    }
  });

  check("a kill and a pause abort the attempt, and its later actions are not recorded", async (open) => {
    const gate = new Gate();
    let aborted = 0;
    const flow = service("flow", {
      go: async (ctx) => {
        ctx.abortSignal.addEventListener("abort", () => {
          aborted += 1;
        });
        await ctx.run("long", () => gate.pass());
        return "done";
      },
    });
    const world = await open([flow]);
    const ids: string[] = [];
    for (const kind of ["kill", "pause"] as const) {
      const { invocationId } = await world.client.send(flow.go);
      ids.push(invocationId);
      const begun = ids.length;
      await until(() => gate.arrivals === begun && world.row(invocationId).commandCount === 2, "the step");
      await world.request({ kind, id: invocationId });
    }
    await until(() => aborted === 2, "both attempts to abort");
    gate.open();
    await settle();
    for (const id of ids) {
      const types = world.journal(id).map(({ type }) => type);
      assert.deepEqual(types, [MessageType.Input, MessageType.Run]);
    }
  });
}

const CHUNK = "x".repeat(60_000);
/** Indexes for enough chunks to total about twice the flow-control credit of a session. */
const MANY = [...Array(35).keys()];

function checkPressure(check: CheckSession, { endsAtWaits = false }: WireTraits): void {
  check("a journal far larger than the credit arrives whole and in order", async (open) => {
    let failures = 0;
    // Every request carries the whole journal, so use a few large steps for request-based transports.
    const [steps, chunk] = endsAtWaits ? [4, CHUNK.repeat(5)] : [MANY.length, CHUNK];
    const flow = service("flow", {
      go: async (ctx) => {
        const results: string[] = [];
        for (let i = 0; i < steps; i++) results.push(await ctx.run(`step ${i}`, () => `${i} ${chunk}`));
        await ctx.run("last", () => {
          if (failures === 2) return;
          failures += 1;
          throw new Error("once more, with the whole journal");
        });
        return results.map((result) => Number.parseInt(result, 10));
      },
    });
    const world = await open([flow], { settings: quickRetries(10) });
    const handle = await world.client.send(flow.go);
    assert.deepEqual(await handle.attach(), MANY.slice(0, steps));
    assert.equal(failures, 2);
  });

  check("concurrent results that exceed the credit are all recorded and acknowledged", async (open) => {
    const flow = service("flow", {
      go: async (ctx) => {
        const steps = MANY.map((i) => ctx.run(`step ${i}`, () => `${i} ${CHUNK}`));
        return (await Promise.all(steps)).map((result) => Number.parseInt(result, 10));
      },
    });
    const world = await open([flow]);
    assert.deepEqual(await world.client.call(flow.go), MANY);
  });

  check("signals sent faster than they are read arrive in order, exactly once", async (open) => {
    const gate = new Gate();
    const flow = service("flow", {
      go: async (ctx) => {
        await ctx.run("not yet", () => gate.pass());
        const received: number[] = [];
        while (received.length < MANY.length)
          received.push(Number.parseInt(await ctx.signal<string>("s"), 10));
        return received;
      },
    });
    const world = await open([flow]);
    const handle = await world.client.send(flow.go);
    await until(() => gate.arrivals === 1, "the step");
    const sent = MANY.map((i) => world.signal(handle.invocationId, "s", `${i} ${CHUNK}`));
    await Promise.all(sent);
    gate.open();
    assert.deepEqual(await handle.attach(), MANY);
  });
}

function checkLimits(check: CheckSession, { endsAtWaits = false }: WireTraits): void {
  check(
    "an oversized message pauses its invocation with a reason, and does not affect other invocations",
    async (open) => {
      const gate = new Gate();
      const flow = service("flow", {
        large: async (ctx) => ctx.run("download", () => "x".repeat(300_000)),
        beside: async (ctx) => {
          await ctx.run("wait", () => gate.pass());
          return ctx.attempt;
        },
      });
      const world = await open([flow], { limits: { messageBytesMax: 200_000 } });
      const beside = await world.client.send(flow.beside);
      await until(() => gate.arrivals === 1, "the one beside");
      const large = await world.client.send(flow.large);
      await until(() => world.status(large.invocationId) === "paused", "the pause");
      assert.match(world.reason(large.invocationId), /^message-too-large: .*messageBytesMax.*200000/s);
      assert.ok(hasUnstoredResult(world.row(large.invocationId)));
      await settle();
      assert.equal(world.row(large.invocationId).attempt, 1, "it does not loop");
      gate.open();
      assert.equal(await beside.attach(), endsAtWaits ? 2 : 1, "the one beside went on in its attempt");
    },
  );

  check("state larger than a message still reaches the handler", async (open) => {
    const box = object("box", {
      put: async (ctx, key: string) => ctx.state.set(key, key + CHUNK),
      sizes: async (ctx) => {
        const sizes: number[] = [];
        for (const key of await ctx.state.keys())
          sizes.push(((await ctx.state.get<string>(key)) ?? "").length);
        return sizes;
      },
    });
    const world = await open([box], { limits: { messageBytesMax: 200_000 } });
    for (const key of ["a", "b", "c", "d", "e", "f", "g", "h"]) await world.client.call(box.put, "k", key);
    assert.deepEqual(
      await world.client.call(box.sizes, "k"),
      Array.from({ length: 8 }, () => CHUNK.length + 1),
    );
  });
}
