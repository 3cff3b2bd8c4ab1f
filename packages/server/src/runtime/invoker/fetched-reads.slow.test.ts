/** Tests that generated handlers with concurrent branches read a large state correctly, and replay in their original order. */

import assert from "node:assert/strict";
import { it } from "node:test";

import { ErrorBehavior, type HandlerEndpoint, isCommandType, MessageType } from "@holdfast/protocol";
import { aesGcmCodec, inProcessEndpoint, object, type ObjectContext } from "@holdfast/sdk";
import { seededRandom, until } from "@holdfast/testkit";

import { createInProcessEndpoints } from "./in-process-endpoints.ts";
import { type ConnectHandlers, overSocket, quickRetries, SessionWorld } from "./testing/session-harness.ts";

const SEEDS = 40;
const NAMES = Array.from({ length: 12 }, (_, index) => `entry ${index}`);
const INITIAL = new Map<string, unknown>([...NAMES.entries()].slice(2).map(([index, name]) => [name, index]));
INITIAL.set("padding", "x".repeat(200_000));

/** Runs the program of a seed, and returns the order of its operations. `wrong` collects the incorrect results. */
async function runProgram(ctx: ObjectContext, seed: number, wrong: string[]): Promise<string> {
  const model = new Map(INITIAL);
  const modelState = {
    set: (name: string, value: string) => void model.set(name, value),
    clear: (name: string) => void model.delete(name),
    clearAll: () => model.clear(),
  };
  const states = [modelState, ctx.state];
  const order: string[] = [];
  const branch = async (number: number): Promise<void> => {
    const random = seededRandom(seed * 10 + number);
    for (let index = 0; index < 8; index++) {
      const [id, name, draw] = [`${number}.${index}`, NAMES[Math.floor(random() * NAMES.length)], random()];
      const expect = async (expected: unknown, result: PromiseLike<unknown>): Promise<void> => {
        if (String(await result) !== String(expected)) wrong.push(`operation ${id} of seed ${seed}`);
      };
      order.push(id);
      if (draw < 0.35) await expect(model.get(name), ctx.state.get(name));
      else if (draw < 0.4) await expect([...model.keys()].toSorted(), ctx.state.keys());
      else if (draw < 0.5) for (const state of states) state.set(name, id);
      else if (draw < 0.55) for (const state of states) state.clear(name);
      else if (draw < 0.56) for (const state of states) state.clearAll();
      // All steps have one name, so a replay in a different order swaps their results.
      else if (draw < 0.75)
        await expect(
          id,
          ctx.run("step", () => id),
        );
      else if (draw < 0.8) await ctx.sleep(1);
      else for (let ticks = random() * 8; ticks > 0; ticks--) await Promise.resolve();
    }
  };
  await Promise.all([0, 1, 2, 3].map(branch));
  return order.join();
}

/** Ends attempts after random commands. The next attempt fetches again after a failure, and has the whole state after a loss. */
function interrupted(endpoint: HandlerEndpoint): HandlerEndpoint {
  const random = seededRandom(1);
  return {
    ...endpoint,
    open(start, engine) {
      let isOver = false;
      const session = endpoint.open(start, {
        closed: (reason) => engine.closed(reason),
        receive(message) {
          if (isOver) return;
          engine.receive(message);
          if (start.handler !== "run" || !isCommandType(message.type) || random() > 0.1) return;
          isOver = true;
          queueMicrotask(() => session.abort("interrupted"));
          if (random() < 0.2) engine.closed("interrupted");
          else
            engine.receive({
              type: MessageType.Error,
              code: 500,
              message: "interrupted",
              stacktrace: "",
              behavior: ErrorBehavior.Retry,
            });
        },
      });
      return session;
    },
  };
}

const codec = aesGcmCodec({ keys: { a: new Uint8Array(32) }, current: "a", acceptPlain: ["input"] });
const wrapped =
  (wrap: (endpoint: HandlerEndpoint, services) => HandlerEndpoint): ConnectHandlers =>
  async (services) => ({
    endpoints: new Map(
      createInProcessEndpoints(services)
        .entries()
        .map(([name, each]) => [name, wrap(each, services)]),
    ),
  });

const VARIANTS = {
  "over a socket": overSocket,
  "from any prefix of the journal": wrapped(interrupted),
  "with an encrypting codec": wrapped((_, services) => interrupted(inProcessEndpoint(services, { codec }))),
};

for (const [title, connect] of Object.entries(VARIANTS))
  it(`concurrent branches replay in their original order ${title}`, async (t) => {
    t.mock.method(console, "error", () => {});
    const wrong: string[] = [];
    const orders = new Map<number, string[]>();
    const tenant = object(
      "tenant",
      { journalRetention: "1h" },
      {
        fill: async (ctx) => INITIAL.forEach((value, name) => ctx.state.set(name, value)),
        run: async (ctx, seed: number) => {
          const order = await runProgram(ctx, seed, wrong);
          // The step makes the preceding commands durable.
          await ctx.run("end", () => {});
          orders.set(seed, [...(orders.get(seed) ?? []), order]);
          if (orders.get(seed)?.length === 1) throw new Error("replay");
        },
      },
    );
    await using world = await SessionWorld.open(await connect([tenant]), { settings: quickRetries(100) });
    let fetchedReads = 0;
    for (let seed = 1; seed <= SEEDS; seed++) {
      await world.client.send(tenant.fill, `${seed}`);
      const { invocationId: id } = await world.client.send(tenant.run, `${seed}`, seed);
      await until(() => ["completed", "paused"].includes(world.status(id)), `seed ${seed}`);
      assert.equal(world.status(id), "completed", `seed ${seed}: ${world.reason(id)}`);
      assert.equal(new Set(orders.get(seed)).size, 1, `seed ${seed}`);
      fetchedReads += world.journal(id).filter((entry) => "isFetched" in entry).length;
    }
    assert.deepEqual(wrong, []);
    assert.ok(fetchedReads > SEEDS, `only ${fetchedReads} reads were fetched`);
  });
