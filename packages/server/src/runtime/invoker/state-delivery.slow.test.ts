/** Tests handlers whose state does not fit in one message. */

import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";

import type { StateSnapshot } from "@holdfast/engine";
import { decodeMessage, encodeMessage, type FetchedStateMessage, MessageType } from "@holdfast/protocol";
import { object, shared, type ObjectContext, type SharedContext } from "@holdfast/sdk";
import { Gate, until } from "@holdfast/testkit";

import { StateServer } from "./state-server.ts";
import {
  type ConnectHandlers,
  inProcess,
  overSocket,
  SessionWorld,
  settle,
} from "./testing/session-harness.ts";

const MESSAGE_BYTES_MAX = 100_000;
const NAMES = Array.from({ length: 400 }, (_, index) => `m${100 + index}`);
const VALUE = "x".repeat(300);

async function open(
  t: TestContext,
  connect: ConnectHandlers,
  write: (ctx: ObjectContext) => Promise<unknown>,
  read: (ctx: SharedContext) => Promise<unknown> = async () => {},
  edition?: number,
) {
  const fill = async (ctx: ObjectContext) => NAMES.forEach((name) => ctx.state.set(name, VALUE));
  const tenant = object("tenant", { journalRetention: "1h" }, { fill, write, read: shared({}, read) });
  const settings: { edition?: number } = edition === undefined ? {} : { edition };
  const limits = { messageBytesMax: MESSAGE_BYTES_MAX };
  const world = await SessionWorld.open(await connect([tenant]), { limits, settings });
  t.after(() => world.close());
  await world.client.call(tenant.fill, "a");
  return { world, tenant, settings };
}

for (const [name, connect] of [
  ["in the engine's process", inProcess],
  ["over a socket", overSocket],
] as const)
  describe(`a state above the message limit ${name}`, () => {
    for (const losesAttempt of [false, true])
      it(`gives a shared handler one snapshot${losesAttempt ? " after a crash" : ""}`, async (t) => {
        const [lost, started, gate] = [new Gate(), new Gate(), new Gate()];
        const values: unknown[] = [];
        const { world, tenant } = await open(
          t,
          connect,
          async (ctx) => ctx.state.set("m499", "changed"),
          async (ctx) => {
            await ctx.state.get("m100");
            if (losesAttempt && ctx.attempt === 1) {
              lost.open();
              await new Promise(() => {});
            }
            started.open();
            await gate.pass();
            for (const key of await ctx.state.keys()) values.push(await ctx.state.get(key));
          },
        );
        const { invocationId } = await world.client.send(tenant.read, "a");
        if (losesAttempt) await lost.pass().then(() => world.crash());
        await started.pass();
        await world.client.call(tenant.write, "a");
        gate.open();
        await until(() => world.status(invocationId) === "completed", "the reads");
        assert.deepEqual([values.length, ...new Set(values)], [NAMES.length, VALUE]);
      });

    for (const earlier of ["nothing", "a read", "a write"])
      it(`keeps the keys of concurrent steps when a crash loses a read that follows ${earlier}`, async (t) => {
        const [started, gate] = [new Gate(), new Gate()];
        const keys = new Set<string>();
        const { world, tenant } = await open(t, connect, async (ctx) => {
          if (earlier === "a read") await ctx.state.get("m100");
          if (earlier === "a write") ctx.state.set("m100", VALUE);
          started.open();
          await gate.pass();
          const step = (label: string) =>
            ctx.run(label, ({ idempotencyKey }) => void keys.add(`${label} ${idempotencyKey}`));
          const overtake = async () => {
            for (let tick = 0; tick < 10 && earlier !== "nothing"; tick++) await Promise.resolve();
            await step("ship");
          };
          await Promise.all([ctx.state.get("m100").then(() => step("charge")), overtake()]);
        });
        const { invocationId } = await world.client.send(tenant.write, "a");
        await started.pass();
        await until(
          () => world.journal(invocationId).length > (earlier === "nothing" ? 0 : 1),
          "the command",
        );
        await settle();
        world.log.isHeld = true;
        gate.open();
        await until(() => keys.size === 2, "both steps");
        await world.crash();
        await until(() => world.status(invocationId) === "completed", "the second attempt");
        assert.equal(keys.size, 2, [...keys].join());
      });

    it("fails without recording a list of keys that no replay could receive", async (t) => {
      const { world, tenant } = await open(
        t,
        connect,
        async (ctx) => NAMES.forEach((key) => ctx.state.set(key + VALUE, 1)),
        (ctx) => ctx.state.keys(),
      );
      await world.client.call(tenant.write, "a");
      const { invocationId: id } = await world.client.send(tenant.read, "a");
      await until(() => ["completed", "paused"].includes(world.status(id)), "the failure");
      assert.match(world.reason(id), /names of 800 state entries do not fit/);
      assert.equal(world.journal(id).length, 1);
    });
  });

describe("a state above the message limit", () => {
  it("is still read lazily by an invocation that did so before an upgrade", async (t) => {
    const [started, gate] = [new Gate(), new Gate()];
    const keys = new Set<string>();
    const write = async (ctx: ObjectContext) => {
      await ctx.state.get("m100");
      started.open();
      await gate.pass();
      const read = ctx.state.get("m101");
      await Promise.all([read, ctx.run("charge", ({ idempotencyKey }) => void keys.add(idempotencyKey))]);
    };
    const { world, tenant, settings } = await open(t, overSocket, write, undefined, 9);
    const { invocationId: id } = await world.client.send(tenant.write, "a");
    await started.pass();
    world.log.isHeld = true;
    gate.open();
    await until(() => keys.size === 1, "the step");
    delete settings.edition;
    await world.crash();
    await until(() => world.status(id) === "completed", "the second attempt");
    assert.equal(keys.size, 1, [...keys].join());
    const later = await world.client.send(tenant.write, "a");
    await later.attach();
    const fetches = (each: string) => world.journal(each).some((entry) => "isFetched" in entry);
    assert.deepEqual([fetches(id), fetches(later.invocationId)], [false, true]);
  });
});

describe("a list of keys", () => {
  const ONE = new Uint8Array([49]);
  const cases = [
    ["few entries", 1_000, "k", 32 * 1024 * 1024, true],
    ["too many fields", 350_000, "k", 32 * 1024 * 1024, false],
    ["names that are longer in UTF-8", 1_000, "語".repeat(40), 134_000, false],
  ] as const;
  for (const [name, entryCount, prefix, messageBytesMax, hasValues] of cases)
    it(`${hasValues ? "includes" : "omits"} the values of a state with ${name}`, () => {
      const entries = Array.from({ length: entryCount }, (_, index) => [prefix + index, ONE] as const);
      const bytes = entries.reduce((sum, [key]) => sum + key.length + 1, 0);
      const snapshot = { size: bytes, bytes, entryCount, entries: () => entries } as unknown as StateSnapshot;
      const sent: Uint8Array[] = [];
      const server = new StateServer(
        snapshot,
        { onMessage: () => {}, onLost: () => {} },
        { messageBytesMax, send: (message) => sent.push(encodeMessage(message)), failTooLarge: assert.fail },
      );
      server.onMessage({ type: MessageType.GetEagerStateKeys, keys: [], isFetched: true }, ONE);
      const { keys, rest } = decodeMessage(MessageType.FetchedState, sent[0] ?? ONE) as FetchedStateMessage;
      assert.deepEqual([keys.length, rest.length], hasValues ? [0, entryCount] : [entryCount, 0]);
    });
});
