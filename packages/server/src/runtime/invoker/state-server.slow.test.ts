/** Tests handlers whose state is too large to be sent with each attempt. */

import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";

import {
  decodeMessage,
  encodeMessage,
  type EngineMessage,
  type HandlerEndpoint,
  MessageType,
  type Servable,
  type StartMessage,
} from "@holdfast/protocol";
import { object, shared, type ObjectContext, type SharedContext } from "@holdfast/sdk";
import { requireContextSession } from "@holdfast/sdk/internals";
import { Gate, until } from "@holdfast/testkit";

import { createInProcessEndpoints } from "./in-process-endpoints.ts";
import {
  type ConnectHandlers,
  inProcess,
  overRequests,
  overSocket,
  SessionWorld,
  settle,
  type WorldOptions,
} from "./testing/session-harness.ts";

const NAMES = Array.from({ length: 400 }, (_, index) => `m${100 + index}`);
const PADDING = "x".repeat(200);
const valueOf = (name: string) => `${name}${PADDING}`;

/** Returns an object with a large state, whose handlers `write` and `read` run the given functions. */
async function open(
  t: TestContext,
  connect: ConnectHandlers,
  write: (ctx: ObjectContext, input: unknown) => Promise<unknown>,
  read: (ctx: SharedContext) => Promise<unknown> = async () => {},
  options: WorldOptions = {},
) {
  const tenant = object(
    "tenant",
    { journalRetention: "1h" },
    {
      fill: async (ctx) => NAMES.forEach((name) => ctx.state.set(name, valueOf(name))),
      write,
      read: shared({}, read),
    },
  );
  const world = await SessionWorld.open(await connect([tenant]), options);
  t.after(() => world.close());
  await world.client.call(tenant.fill, "a");
  return { world, tenant };
}

async function readAll(ctx: SharedContext): Promise<unknown[]> {
  const values: unknown[] = [];
  for (const name of await ctx.state.keys()) values.push(await ctx.state.get(name));
  return values;
}

function fetchedReads(world: SessionWorld, id: string): number {
  return world.journal(id).filter((entry) => "isFetched" in entry).length;
}

/** Runs the handlers in this process, and collects the names of the entries that each attempt receives. */
function observed(attempts: string[][], isOlderSdk = () => false): ConnectHandlers {
  const wrap = (endpoint: HandlerEndpoint): HandlerEndpoint => ({
    manifest: endpoint.manifest,
    get fetchesState() {
      return (isOlderSdk() ? undefined : true) as true;
    },
    open(start, engine) {
      const names = start.state.map(([name]) => name);
      attempts.push(names);
      const session = endpoint.open(start, engine);
      const receive = (message: EngineMessage) => {
        if (message.type === MessageType.FetchedState) names.push(...message.rest.map(([name]) => name));
        session.receive(message);
      };
      return { receive, abort: (reason) => session.abort(reason) };
    },
  });
  return async (services: readonly Servable[]) => ({
    endpoints: new Map([...createInProcessEndpoints(services)].map(([name, each]) => [name, wrap(each)])),
  });
}

const TRANSPORTS = [
  ["in the engine's process", inProcess, true],
  ["over a socket", overSocket, true],
  ["behind fetchHandler", overRequests("1.1"), false],
] as const;

for (const [name, connect, fetches] of TRANSPORTS)
  describe(`a large state ${name}`, () => {
    it("is updated in one attempt, without waiting for the log", async (t) => {
      const [started, gate, returned] = [new Gate(), new Gate(), new Gate()];
      const { world, tenant } = await open(t, connect, async (ctx) => {
        started.open();
        await gate.pass();
        ctx.state.set("m100", `${await ctx.state.get("m100")}!`);
        const result = [await ctx.state.get("m100"), await ctx.state.get("absent")];
        returned.open();
        return result;
      });
      const handle = await world.client.send(tenant.write, "a", null);
      await started.pass();
      world.log.isHeld = true;
      gate.open();
      await returned.pass();
      world.log.resume();
      assert.deepEqual(await handle.attach(), [`${valueOf("m100")}!`, undefined]);
      assert.equal(world.row(handle.invocationId).attempt, 1);
      assert.equal(fetchedReads(world, handle.invocationId), fetches ? 2 : 0);
    });

    it("reflects exactly the writes that precede each read, also in a replay", async (t) => {
      const seen: unknown[] = [];
      const { world, tenant } = await open(t, connect, async (ctx) => {
        const keys = () => ctx.state.keys().then((all) => [all.length, all[0]]);
        const reads: unknown[] = [ctx.state.get("m100")];
        ctx.state.set("m100", 1);
        ctx.state.set("added", 2);
        ctx.state.clear("m101");
        ctx.state.clear("m102");
        reads.push(ctx.state.get("m100"), ctx.state.get("m101"), keys());
        const first = await Promise.all(reads);
        const later = [ctx.state.get("m100"), ctx.state.get("m103")];
        ctx.state.clearAll();
        later.push(ctx.state.get("m104"), keys());
        seen.push([...first, ...(await Promise.all(later)), await ctx.state.get("m103")]);
        if (ctx.attempt === 1) throw new Error("replay");
      });
      await world.client.call(tenant.write, "a", null);
      const expectedFirst = [valueOf("m100"), 1, undefined, [NAMES.length - 1, "added"]];
      const expected = [...expectedFirst, 1, valueOf("m103"), undefined, [0, undefined], undefined];
      assert.deepEqual(seen, [expected, expected]);
    });

    it("gives a shared handler one snapshot, despite writes, a checkpoint and a state edit", async (t) => {
      const [started, gate] = [new Gate(), new Gate()];
      const { world, tenant } = await open(
        t,
        connect,
        async (ctx) => {
          ctx.state.set("m101", "changed");
          ctx.state.set("added", 1);
          ctx.state.clear("m499");
        },
        async (ctx) => {
          await ctx.state.get("m100");
          started.open();
          await gate.pass();
          return readAll(ctx);
        },
      );
      const reading = world.client.call(tenant.read, "a");
      await started.pass();
      await world.client.call(tenant.write, "a", null);
      await world.engine.checkpoint();
      await world.client.call(tenant.write, "a", null);
      const entries = [["m100", new TextEncoder().encode("7")]] as const;
      await world.request({
        kind: "patch-state",
        service: "tenant",
        key: "a",
        entries,
        expectedVersion: -1,
        cause: "test",
      });
      gate.open();
      assert.deepEqual(await reading, NAMES.map(valueOf));
      assert.deepEqual(await world.client.call(tenant.read, "a"), [7]);
    });

    it("keeps the writes of callbacks that the handler does not await", async (t) => {
      const names = NAMES.slice(0, 2);
      const { world, tenant } = await open(
        t,
        connect,
        async (ctx) => void names.map(async (name) => ctx.state.set(name, `${await ctx.state.get(name)}!`)),
        (ctx) => Promise.all(names.map((name) => ctx.state.get(name))),
      );
      await world.client.call(tenant.write, "a", null);
      assert.deepEqual(
        await world.client.call(tenant.read, "a"),
        names.map((name) => `${valueOf(name)}!`),
      );
    });

    it("replays concurrent branches in their original order", async (t) => {
      const orders: string[][] = [];
      const { world, tenant } = await open(t, connect, async (ctx) => {
        const order: string[] = [];
        const branch = async (name: string, ticks: number) => {
          for (let tick = 0; tick < ticks; tick++) await Promise.resolve();
          if (ticks % 2 === 0) await ctx.state.get(name);
          order.push(name);
          await ctx.state.get("m499");
          return ctx.run(name, () => name);
        };
        await Promise.all(NAMES.slice(0, 8).map((name, index) => branch(name, index * 3)));
        orders.push(order);
        if (orders.length === 1) throw new Error("replay");
      });
      await world.client.call(tenant.write, "a", null);
      assert.deepEqual(orders[1], orders[0]);
    });
  });

describe("a large state", () => {
  it("is sent completely only to a handler that keeps reading", async (t) => {
    const attempts: string[][] = [];
    const { world, tenant } = await open(t, observed(attempts), async (ctx, input) => {
      if (input === "one") return ctx.state.get("m100");
      if (input === "together") return Promise.all(NAMES.map((name) => ctx.state.get(name)));
      const values: unknown[] = [];
      for (const name of NAMES) values.push(await ctx.state.get(name));
      return values;
    });
    assert.equal(await world.client.call(tenant.write, "a", "one"), valueOf("m100"));
    assert.deepEqual(await world.client.call(tenant.write, "a", "together"), NAMES.map(valueOf));
    const handle = await world.client.send(tenant.write, "a", "all");
    assert.deepEqual(await handle.attach(), NAMES.map(valueOf));
    assert.deepEqual(attempts.slice(1), [[], [], NAMES.slice(4)]);
    assert.equal(fetchedReads(world, handle.invocationId), 4);
  });

  it("is sent with its keys if its entries are small, so that reading them all needs one request", async (t) => {
    const { world, tenant } = await open(t, overSocket, async (ctx) => {
      await ctx.state.get("m101");
      ctx.state.set("m499", valueOf("m499"));
      return Promise.all((await ctx.state.keys()).map((name) => ctx.state.get(name)));
    });
    const handle = await world.client.send(tenant.write, "a", null);
    assert.deepEqual(await handle.attach(), NAMES.map(valueOf));
    assert.equal(fetchedReads(world, handle.invocationId), 2);
  });

  it("is not sent with its keys if its entries are large", async (t) => {
    const attempts: string[][] = [];
    const { world, tenant } = await open(t, observed(attempts), async (ctx, input) => {
      if (input === "grow") return ctx.state.set("z", "x".repeat(200_000));
      return input === "all" ? (await readAll(ctx)).length : ctx.state.get((await ctx.state.keys())[0] ?? "");
    });
    await world.client.call(tenant.write, "a", "grow");
    assert.equal(await world.client.call(tenant.write, "a", "one"), valueOf("m100"));
    assert.equal(await world.client.call(tenant.write, "a", "all"), NAMES.length + 1);
    assert.deepEqual(attempts.slice(2), [[], [...NAMES.slice(3), "z"]]);
  });

  it("is sent with the attempt to an older SDK", async (t) => {
    const attempts: string[][] = [];
    const { world, tenant } = await open(
      t,
      observed(attempts, () => true),
      (ctx) => ctx.state.get("m100"),
    );
    assert.equal(await world.client.call(tenant.write, "a", null), valueOf("m100"));
    assert.deepEqual(attempts.at(-1), NAMES);
  });

  it("is sent with the attempt until the cluster's upgrade is finished", async (t) => {
    const attempts: string[][] = [];
    const read = (ctx: ObjectContext) => ctx.state.get("m100");
    const { world, tenant } = await open(t, observed(attempts), read, undefined, {
      settings: { edition: 9 },
    });
    const handle = await world.client.send(tenant.write, "a", null);
    assert.equal(await handle.attach(), valueOf("m100"));
    assert.deepEqual([attempts.at(-1), fetchedReads(world, handle.invocationId)], [NAMES, 0]);
  });

  it("pauses an invocation with a fetched read on an older SDK, until a current one resumes it", async (t) => {
    let [isOlderSdk, runs] = [false, 0];
    const { world, tenant } = await open(
      t,
      observed([], () => isOlderSdk),
      async (ctx) => {
        const value = await ctx.state.get("m100");
        isOlderSdk = ++runs === 1;
        if (isOlderSdk) throw new Error("replay");
        return value;
      },
    );
    const handle = await world.client.send(tenant.write, "a", null);
    const id = handle.invocationId;
    await until(() => ["completed", "paused"].includes(world.status(id)), "the second attempt");
    assert.deepEqual([world.status(id), runs], ["paused", 1]);
    assert.match(world.reason(id), /read of a large state, which this SDK cannot replay/);
    isOlderSdk = false;
    await world.request({ kind: "resume", id, deployment: undefined });
    assert.equal(await handle.attach(), valueOf("m100"));
  });

  it("hides the handler of a journal with a fetched read from an older remote SDK", async (t) => {
    const starts: StartMessage[] = [];
    const { world, tenant } = await open(t, inProcess, async (ctx) => {
      starts.push(requireContextSession(ctx, "the test").start);
      await ctx.state.get("m100");
      if (starts.length === 1) throw new Error("replay");
    });
    await world.client.call(tenant.write, "a", null);
    const encoded = starts.map((start) => encodeMessage(start));
    const isHidden = (body: Uint8Array) =>
      Buffer.from(body).includes("write (its fetched state needs a newer SDK)");
    assert.deepEqual(encoded.map(isHidden), [false, true]);
    assert.deepEqual(
      encoded.map((body) => (decodeMessage(MessageType.Start, body) as StartMessage).handler),
      ["write", "write"],
    );
  });

  it("adds a bounded number of bytes to the journal while the log is stalled", async (t) => {
    const [started, gate] = [new Gate(), new Gate()];
    const { world, tenant } = await open(t, inProcess, async (ctx, input) => {
      if (input === "grow") return ctx.state.set("big", "x".repeat(1024 * 1024));
      started.open();
      await gate.pass();
      return (await Promise.all(NAMES.slice(0, 12).map(() => ctx.state.get("big")))).length;
    });
    await world.client.call(tenant.write, "a", "grow");
    const handle = await world.client.send(tenant.write, "a", null);
    await started.pass();
    world.log.isHeld = true;
    gate.open();
    await until(() => fetchedReads(world, handle.invocationId) > 0, "the first reads");
    await settle();
    assert.equal(fetchedReads(world, handle.invocationId), 4);
    world.log.resume();
    assert.equal(await handle.attach(), 12);
  });

  for (const isCached of [false, true])
    it(`keeps the keys of concurrent steps when a crash loses a ${isCached ? "cached" : "fetched"} read`, async (t) => {
      const [started, gate] = [new Gate(), new Gate()];
      const keys = new Set<string>();
      const { world, tenant } = await open(t, inProcess, async (ctx) => {
        // A replayed read is not cached, so only the second attempt would have to wait for the read below.
        if (isCached) await ctx.state.get("m100");
        started.open();
        await gate.pass();
        const step = (name: string) =>
          ctx.run(name, ({ idempotencyKey }) => void keys.add(`${name} ${idempotencyKey}`));
        const overtake = async () => {
          for (let tick = 0; tick < 10; tick++) await Promise.resolve();
          await step("ship");
        };
        await Promise.all([ctx.state.get("m100").then(() => step("charge")), overtake()]);
      });
      const { invocationId } = await world.client.send(tenant.write, "a", null);
      await started.pass();
      await settle();
      world.log.isHeld = true;
      gate.open();
      await settle();
      await world.crash();
      await until(() => world.status(invocationId) === "completed", "the second attempt");
      assert.equal(keys.size, 2, [...keys].join());
    });
});
