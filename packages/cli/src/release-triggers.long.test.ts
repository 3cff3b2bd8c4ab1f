/** Tests the cases of the trigger comparison that concern only one kind of trigger. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { event, handler, object, service } from "@holdfast/sdk";
import { temporaryDirectory, until } from "@holdfast/testkit";

import { Operator } from "./testing/operator.ts";

const used = event("used");
const idle = async () => {};
const LONG_BATCH = { on: used, batch: { size: 100, within: "1h" } } as const;

async function emit({ harness }: Operator, ...payloads: unknown[]): Promise<void> {
  for (const payload of payloads) {
    const request = {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(payload),
    };
    assert.equal((await fetch(`${harness.server.ingressUrl}/restate/events/used`, request)).status, 202);
  }
}

async function planned(op: Operator, ...services): Promise<string[]> {
  const { triggers = [] } = await op.json(
    "deployments",
    "register",
    (await op.serve(services)).url,
    "--dry-run",
    "--breaking",
  );
  return triggers.map(({ change, kind, name, warning = "" }) =>
    `${change} ${kind} ${name} ${warning}`.trim(),
  );
}

for (const [what, next] of [
  ["its handler", { other: idle }],
  ["the option batch", { book: handler({ on: used }, idle) }],
] as const) {
  test(`an open batch runs on the earlier deployment if a release removes ${what}`, async (t) => {
    const booked = [];
    const book = handler({ on: used, batch: { size: 100, within: "3s" } }, (ctx, items) =>
      ctx.run("book", () => void booked.push(...items)),
    );
    const op = await Operator.start(t, [service("usage", { book })]);
    const { url } = await op.serve([service("usage", next)]);
    await emit(op, 1, 2);
    await op.client.admin.deployments.register({ url, breaking: true });
    await until(() => booked.length === 2);
    assert.deepEqual(booked, [1, 2]);
  });
}

test("a registration counts the events in open batches, and its audit entry says what it removed", async (t) => {
  const op = await Operator.start(t, [service("usage", { book: handler(LONG_BATCH, idle) })]);
  await emit(op, 1, 2);
  const next = service("usage", { other: idle });
  const [subscription, batch] = await planned(op, next);
  assert.match(subscription, /^removed event used /);
  assert.match(
    batch,
    new RegExp(`^removed batch usage/book 2 events are waiting.* will run on ${op.first.id}`),
  );
  const text = await op.text("deployments", "register", (await op.serve([next])).url, "--breaking");
  assert.match(text, /removed +open batches +usage\/book/);
  assert.equal(text.match(/2 events are waiting/g).length, 1);
  assert.match(JSON.stringify(await op.lines("audit")), /breaking \(handler usage\/book would be removed\)/);
});

test("only the first subscriber that needs a key has a warning", async (t) => {
  const op = await Operator.start(t, [service("shop", { idle })]);
  const quota = object("quota", { count: handler({ on: used }, idle) });
  assert.match(String(await planned(op, quota)), /^added event used The event "used" will require a key/);
  await op.deploy([quota]);
  const both = object("quota", { count: handler({ on: used }, idle), more: handler({ on: used }, idle) });
  assert.deepEqual(await planned(op, both), ["added event used"]);
});

test("a new service names the subscribers of unrelated deployments, and an unchanged release lists nothing", async (t) => {
  const subscriber = (name: string) => service(name, { send: handler({ on: used }, idle) });
  const op = await Operator.start(t, [subscriber("mail"), subscriber("sms")]);
  assert.deepEqual(await planned(op, subscriber("mail"), subscriber("sms")), []);
  assert.match(
    String(await planned(op, subscriber("notify"))),
    /^added event used .*mail\/send.* sms\/send.*renamedFrom/,
  );
  assert.match(String(await planned(op, subscriber("mail"))), /^left-behind event used .*sms\/send/);
});

test("declaring a run-time schedule again doubles it", async (t) => {
  const op = await Operator.start(t, [service("jobs", { work: idle })]);
  await op.text("schedules", "create", "yearly", "jobs/work", "--cron", "@yearly");
  const [doubled, added] = await planned(
    op,
    service("jobs", { work: handler({ schedule: { cron: "@yearly" } }, idle) }),
  );
  assert.match(doubled, /^doubled schedule yearly .*runs twice/);
  assert.equal(added, "added schedule jobs/work");
});

test("only the registration that renames a handler warns that idempotency keys are not transferred", async (t) => {
  const op = await Operator.start(t, [service("mail", { send: idle }), service("sms", { send: idle })]);
  const register = async (): Promise<string> => {
    const { url } = await op.serve([
      service("notify", { renamedFrom: "mail" }, { send: idle, added: idle }),
      service("sms", { deliver: handler({ renamedFrom: "send" }, idle) }),
    ]);
    return await op.text("deployments", "register", url);
  };
  assert.deepEqual((await register()).match(/(?<=idempotency keys to ).*(?=, so)/g), [
    "notify/send",
    "sms/deliver",
  ]);
  assert.doesNotMatch(await register(), /idempotency/);
});

test("check reads open batches, and lists the triggers that a file changes", async (t) => {
  const shop = service("shop", { idle });
  const op = await Operator.start(t, [shop, service("usage", { book: handler(LONG_BATCH, idle) })]);
  const folder = temporaryDirectory(t);
  let files = 0;
  const check = async (name: string, options: string, schema: string, ...flags: string[]) => {
    const file = join(folder, `${(files += 1)}.mjs`);
    writeFileSync(
      file,
      `import { event, handler, service } from ${JSON.stringify(import.meta.resolve("@holdfast/sdk"))};
      import { z } from ${JSON.stringify(import.meta.resolve("zod"))};
      const book = handler({ on: event("used", { schema: ${schema} }), batch: { size: 100, within: "1h" } }, async () => {});
      export const shop = service("shop", { idle: async () => {} });
      export const usage = service("${name}", ${options}, { book });`,
    );
    const { code, stdout, stderr } = await op.run("check", file, "--json", ...flags);
    assert.notEqual(stdout, "", stderr);
    const { compatible, incompatible, triggers = [] } = JSON.parse(stdout);
    return [code, compatible, incompatible, ...triggers.map(({ change }) => change)];
  };
  assert.deepEqual(await check("billing", "{}", "z.number()"), [0, 0, 0, "doubled", "added"]);
  assert.deepEqual(await check("billing", "{}", "z.number()", "--strict"), [1, 0, 0, "doubled", "added"]);
  await emit(op, 1, 2);
  assert.deepEqual(await check("billing", '{ renamedFrom: "usage" }', "z.number()", "--strict"), [
    0,
    1,
    0,
    "renamed",
  ]);
  assert.deepEqual(await check("usage", "{}", "z.number().max(1)"), [1, 0, 1]);
  const { url } = await op.serve([service("usage", { book: handler({ on: used }, idle) })]);
  assert.equal((await op.client.admin.deployments.check({ url })).incompatible, 1);
});
