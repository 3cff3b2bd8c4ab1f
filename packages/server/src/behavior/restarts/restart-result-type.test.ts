/** Tests edits of the results that the SDK records with a fixed type. */
import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { test, type TestContext } from "node:test";

import { decodeValue, encodeValue } from "@holdfast/protocol";
import {
  aesGcmCodec,
  inProcessEndpoint,
  service,
  transaction,
  type Context,
  type ValueCodec,
  type ValuePlace,
} from "@holdfast/sdk";

import { TestEngine } from "../../hosts/embedded/test-engine.ts";
import { restart } from "../../hosts/embedded/testing/bank.ts";
import { request, rowOf, statusOf } from "../../hosts/embedded/testing/semantics-harness.ts";

const NOT_A_TIME = {
  code: "request-invalid",
  message: /reads the clock.*must be a number.*--from 0.*all later steps/,
};

/** Runs `read` in a handler. `seen` collects the results and errors that later restarts receive. */
async function started(t: TestContext, read: (ctx: Context) => Promise<unknown>, codec?: ValueCodec) {
  const seen: unknown[] = [];
  const shop = service("shop", {
    async run(ctx) {
      const result = await read(ctx).catch((error: unknown) => error);
      await ctx.run("observe", () => void seen.push(result));
    },
  });
  const endpoints = new Map([
    ["embedded", inProcessEndpoint([shop], { log: () => {}, ...(codec && { codec }) })],
  ]);
  const engine = await TestEngine.open({ services: [], log: () => {} }, { endpoints });
  t.after(() => engine.close());
  const { invocationId: id } = await engine.send(shop.run);
  await engine.advance("1m");
  seen.length = 0;
  const edit = (value: unknown, target: string = id): Promise<string> =>
    restart(engine, target, { action: "restart", result: { command: 1, value } });
  return { engine, id, seen, edit };
}

test("a clock step accepts only a number", async (t) => {
  const { engine, id, seen, edit } = await started(t, (ctx) => ctx.date.now());
  for (const value of ["another", "5", null, true, [5], {}]) await assert.rejects(edit(value), NOT_A_TIME);
  await assert.rejects(
    restart(engine, id, { action: "restart", result: { step: "now", value: "" } }),
    NOT_A_TIME,
  );
  await edit(5);
  assert.deepEqual(seen, [5]);
});

test("a user's step accepts any type, even if it has the name of the clock step", async (t) => {
  const { seen, edit } = await started(t, (ctx) => ctx.run("now", () => 1));
  await edit("another");
  assert.deepEqual(seen, ["another"]);
});

test("a ticket must be a string, in complete-step and in a restart", async (t) => {
  const db = new DatabaseSync(":memory:");
  t.after(() => db.close());
  db.exec("PRAGMA query_only = ON");
  const { engine, id, edit } = await started(t, (ctx) => transaction(ctx, db, "pay", () => 1));
  await request(engine, { kind: "pause", id });
  await engine.advance("1h");
  await assert.rejects(engine.handle(id).act("complete-step", { value: 5 }), /must be a string.*resume/);
  await request(engine, { kind: "kill", id });
  await assert.rejects(edit(5), /must be a string.*--from 0/);
});

test("a stored edit of another type pauses the invocation, and another edit corrects it", async (t) => {
  const { engine, id, seen, edit } = await started(t, (ctx) => ctx.date.now());
  const newId = engine.engine.invocationIdFor({ ...rowOf(engine, id).target, isRun: false });
  const result = { kind: "value", value: encodeValue("another") } as const;
  await request(engine, { kind: "restart", id, newId, fromCommand: 1, result, deployment: undefined });
  await engine.advance("1m");
  assert.deepEqual([statusOf(engine, newId), seen], ["paused", []]);
  assert.match(rowOf(engine, newId).lastFailure?.message ?? "", /ctx\.date\.now\(\) is not a number/);
  await request(engine, { kind: "cancel", id: newId });
  await engine.advance("1m");
  await edit(5, newId);
  assert.equal(seen.at(-1), 5);
});

const CODECS: Record<string, ValueCodec> = {
  encrypted: aesGcmCodec({ keys: { a: new Uint8Array(32).fill(7) }, current: "a", acceptPlain: ["input"] }),
  wrapped: {
    encode: (value) => encodeValue({ value }),
    decode: (bytes) => (decodeValue(bytes) as { value: unknown } | undefined)?.value,
  },
};

for (const [name, codec] of Object.entries(CODECS)) {
  test(`the SDK checks a time that is ${name}`, async (t) => {
    let stepPlace: ValuePlace;
    const { engine, seen, edit } = await started(t, (ctx) => ctx.date.now(), {
      decode: (bytes, place) => codec.decode(bytes, place),
      encode(value, root, place) {
        if (place.kind === "step") stepPlace ??= place;
        return codec.encode(value, root, place);
      },
    });
    const encoded = (value: unknown): unknown =>
      JSON.parse(new TextDecoder().decode(codec.encode(value, "time", stepPlace)));
    await assert.rejects(edit("another"), NOT_A_TIME);
    await assert.rejects(edit("another"), name === "encrypted" ? /a number, encrypted with/ : /a number\. /);
    assert.equal(statusOf(engine, await edit(encoded("another"))), "paused");
    await edit(encoded(5));
    assert.deepEqual(seen, [5]);
  });
}
