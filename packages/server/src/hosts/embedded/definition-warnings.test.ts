import assert from "node:assert/strict";
import { test } from "node:test";

import { event, handler, object, service } from "@holdfast/sdk";
import { TemporaryDirectory } from "@holdfast/testkit";
import { z } from "zod";

import { Holdfast } from "./holdfast.ts";

const paid = event("order/paid");
const run = async (): Promise<void> => {};

async function warningsAtStart(dir: string, services, use = async (_engine: Holdfast) => {}) {
  const warnings: string[] = [];
  await using engine = await Holdfast.open({ dir, services, onWarning: (text) => warnings.push(text) });
  await use(engine);
  return warnings;
}

test("the first start with new definitions warns of a removed subscriber and renamed state", async () => {
  using directory = new TemporaryDirectory();
  const before = [
    service("mail", { receipt: handler({ on: paid }, run) }),
    object("cart", { state: { items: z.number() } }, { run }),
  ];
  const after = [object("cart", { state: { count: z.number() } }, { run })];
  assert.deepEqual(await warningsAtStart(directory.path, before), []);
  assert.deepEqual(await warningsAtStart(directory.path, before), []);

  const warnings = await warningsAtStart(directory.path, after);

  assert.equal(warnings.length, 2);
  assert.match(warnings[0], /The subscription of mail\/receipt to the event "order\/paid" will end/);
  assert.match(warnings[1], /The state "items" of cart is not declared/);
  assert.deepEqual(await warningsAtStart(directory.path, after), []);
});

test("a start warns if the code declares a schedule that also exists at run time", async () => {
  using directory = new TemporaryDirectory();
  const reports = service("reports", { send: run });
  await warningsAtStart(directory.path, [reports], async ({ schedules }) => {
    await schedules.create("yearly", reports.send, { cron: "0 0 1 1 *" });
  });
  const declared = service("reports", { send: handler({ schedule: { cron: "0 0 1 1 *" } }, run) });

  assert.match((await warningsAtStart(directory.path, [declared])).join(), /each occurrence runs twice/);
});

test("a start warns if an in-flight invocation lacks a new cancelOn event", async () => {
  using directory = new TemporaryDirectory();
  const reminders = object("reminders", { send: run });
  await warningsAtStart(directory.path, [reminders], async (engine) => {
    await engine.send(reminders.send, "ada", undefined, { delay: "1d" });
  });
  const cancellable = object("reminders", { send: handler({ cancelOn: paid }, run) });

  assert.match(
    (await warningsAtStart(directory.path, [cancellable])).join(),
    /will not cancel the in-flight/,
  );
});

test("a declared rename causes no warning", async () => {
  using directory = new TemporaryDirectory();
  const handlers = { receipt: handler({ on: paid }, run) };
  await warningsAtStart(directory.path, [service("mail", handlers)]);

  assert.deepEqual(
    await warningsAtStart(directory.path, [service("notify", { renamedFrom: "mail" }, handlers)]),
    [],
  );
});
