import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { createTestEngine } from "@holdfast/server/testing";
import { TemporaryDirectory } from "@holdfast/testkit";

import { bank, smtp } from "../sdk/outside.ts";
import { fulfill, start } from "./dbos.ts";
import { accepted, created, digest, invitation, mentioned } from "./inngest.ts";
import { invoice } from "./job-table.ts";
import { usage } from "./restate.ts";
import { purchase } from "./temporal.ts";

const order = { id: "o1", item: "lamp", cents: 4_200 };

test("Restate example: the object charges the accumulated amount and resets it", async (t) => {
  const charge = t.mock.method(bank, "charge");
  await using engine = await createTestEngine({ services: [usage] });
  await engine.call(usage.add, "ada", 30);
  await engine.call(usage.add, "ada", 12);
  assert.equal(await engine.call(usage.due, "ada"), 42);

  await engine.call(usage.bill, "ada");
  assert.deepEqual(
    charge.mock.calls.map((call) => call.arguments[0].cents),
    [42],
  );
  assert.equal(await engine.call(usage.due, "ada"), 0);
});

test("Temporal example: only an approved purchase is charged", async (t) => {
  const charge = t.mock.method(bank, "charge");
  await using engine = await createTestEngine({ services: [purchase] });
  const keys = ["approved", "rejected", "ignored"];
  const stages = () => Promise.all(keys.map((key) => engine.call(purchase.handlers.stage, key)));
  for (const key of keys) await engine.workflow(purchase, key).submit(order);
  await engine.advance("71h");
  assert.deepEqual(await stages(), ["waiting", "waiting", "waiting"]);

  await engine.call(purchase.handlers.decide, "approved", true);
  await engine.call(purchase.handlers.decide, "rejected", false);
  await engine.advance("1h");
  assert.deepEqual(await stages(), ["paid", "declined", "declined"]);
  assert.equal(charge.mock.callCount(), 1);
});

test("DBOS example: a workflow key prevents a second run only during the retention period", async (t) => {
  const send = t.mock.method(smtp, "send");
  await using engine = await createTestEngine({ services: [fulfill] });
  const submitAndWait = async () => {
    await engine.workflow(fulfill, order.id).submit(order);
    await engine.advance("1h");
    return send.mock.callCount();
  };
  assert.equal(await submitAndWait(), 1);
  assert.equal(await submitAndWait(), 1);
  await engine.advance("1d");
  assert.equal(await submitAndWait(), 2);
});

test("DBOS example: the embedded engine starts the workflow", async () => {
  using dir = new TemporaryDirectory();
  await using engine = await start(dir.path, order);
  assert.equal((await engine.workflow(fulfill, order.id).submit(order)).status, "PreviouslyAccepted");
});

test("Inngest example: only an invitation that is not accepted gets a reminder", async (t) => {
  const send = t.mock.method(smtp, "send");
  await using engine = await createTestEngine({ services: [invitation] });
  const of = (invitationId: string) => ({ invitationId, email: `${invitationId}@example.com` });
  for (const key of ["early", "late", "never"]) await engine.emit(created, of(key));
  await engine.emit(accepted, of("early"));
  await engine.advance("1d");
  assert.equal(send.mock.callCount(), 3);

  await engine.emit(accepted, of("late"));
  await engine.advance("1d");
  assert.deepEqual(
    send.mock.calls.slice(3).map((call) => call.arguments[0]),
    ["never@example.com"],
  );
});

test("Inngest example: the object sends the collected lines as one batch, and retries with the same key", async (t) => {
  const send = t.mock.method(smtp, "send");
  send.mock.mockImplementationOnce(() => Promise.reject(new Error("the response was lost")));
  await using engine = await createTestEngine({ services: [digest] });
  for (const line of ["a", "b", "c"]) {
    await engine.emit(mentioned, line, { key: "ada@example.com" });
    await engine.advance("5s");
  }
  await engine.advance("1m");
  const idempotencyKey = send.mock.calls[0].arguments[2];
  assert.match(idempotencyKey, /\S/);
  const mail = ["ada@example.com", "a\nb\nc", idempotencyKey];
  assert.deepEqual(
    send.mock.calls.map((call) => call.arguments),
    [mail, mail],
  );
});

test("job table example: a failed receipt does not repeat the charge", async (t) => {
  const [charge, send] = [t.mock.method(bank, "charge"), t.mock.method(smtp, "send")];
  send.mock.mockImplementationOnce(() => Promise.reject(new Error("the mail server is down")));
  await using engine = await createTestEngine({ services: [invoice], replay: "always" });
  await engine.workflow(invoice, order.id).submit(order);
  await engine.advance("1m");
  assert.deepEqual([charge.mock.callCount(), send.mock.callCount()], [1, 2]);
});

const read = (path: string): string => readFileSync(new URL(path, import.meta.url), "utf8");

test("migrate-from-a-job-table.md shows this code", () => {
  const [example] = /^export const invoice.*/ms.exec(read("./job-table.ts"));
  assert.ok(read("../../../docs/guides/migrate-from-a-job-table.md").includes(example));
});

for (const product of ["restate", "temporal", "dbos", "inngest"])
  test(`migrate-from-${product}.md shows this code`, () => {
    const code = read(`./${product}.ts`);
    const page = read(`../../../docs/guides/migrate-from-${product}.md`);
    // The first block is the other product's version. The pages import from the published package.
    const blocks = [...page.matchAll(/```ts\n(.*?)```/gs)].slice(1);
    assert.ok(blocks.length > 0);
    for (const [, block = ""] of blocks) {
      const body = block.replace(/^import .*\n+/gm, "");
      assert.ok(code.includes(body), body);
    }
  });
