import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { handler, service } from "@holdfast/sdk";

import { adminAt } from "../../admin/testing/admin-reader.ts";
import { readDocument } from "../../runtime/engine/documents.ts";
import { INCIDENT_KEY_PREFIX } from "./ledger-entry.ts";
import { serveAdmin } from "./testing/harness-admin.ts";
import { WatchHarness } from "./testing/watch-harness.ts";

const retry = { attempts: 100, initial: "1h", max: "1h" } as const;

async function startOutage(t: TestContext) {
  const bank = { isDown: true };
  const charge = handler({ retry }, async () => {
    if (bank.isDown) throw new Error("bank is down");
  });
  const services = [service("pay", { charge }), service("payroll", { run: async () => {} })];
  const harness = await WatchHarness.start(t, services);
  await harness.after(1);
  for (let n = 0; n < 20; n++) await harness.past.client.send(services[0].charge);
  const [{ id }] = (await harness.after(3)).open;
  await harness.sent(1);
  const connect = async () => adminAt(await serveAdmin(t, harness));
  return { harness, services, bank, id, connect };
}

test("the timeline lists what happened in order, and survives a restart", async (t) => {
  const { harness, services, bank, id, connect } = await startOutage(t);
  const admin = await connect();
  await admin(`/incidents/${id}/acknowledge`, { note: "calling the bank" });
  await harness.sent(2);
  await harness.after(0);
  await admin(`/incidents/${id}/unacknowledge`, {});
  await harness.sent(3);
  await harness.after(0);
  bank.isDown = false;
  await admin("/services/payroll/handlers/run/send", null);
  const [first, second] = (await admin("/invocations?service=pay")).items;
  await admin(`/invocations/${first.id}/cancel`, {});
  await admin("/invocations/bulk", { action: "resume", filter: { ids: [second.id] } });
  await admin("/invocations/bulk", { action: "resume", filter: { service: "pay" } });
  await harness.after(10);
  await harness.sent(4);
  await harness.after(0);
  await admin("/services/pay/handlers/charge/send", null);

  const { timeline, healedAt } = await admin(`/incidents/${id}`);
  assert.deepEqual(
    timeline.map(({ kind, by }) => (by === undefined ? kind : `${kind} by ${by}`)),
    [
      "release",
      "started",
      "detected",
      "severity",
      "alert",
      "acknowledged by ada",
      "alert",
      "unacknowledged by ada",
      "alert",
      "action by ada",
      "action by ada",
      "action by ada",
      "resolved",
      "alert",
    ],
  );
  assert.equal(timeline[5].text, "Acknowledged: calling the bank");
  assert.equal(timeline[12].at, healedAt);

  await harness.release("second", services);
  assert.deepEqual((await (await connect())(`/incidents/${id}`)).timeline, timeline);
});

test("a long timeline keeps its first and its latest events", async (t) => {
  const { harness, id } = await startOutage(t);
  harness.status = 503;
  for (let n = 0; n < 60; n++) await harness.acknowledge(id, { note: `note ${n}` });
  const texts = (await harness.watch.detail(id)).events.map(({ text }) => text);
  assert.equal(texts.length, 42);
  assert.deepEqual([texts[2], texts.at(-1)], ["Classified as urgent", "Acknowledged: note 59"]);
});

test("an incident that was stored without a timeline lists the events that its fields imply", async (t) => {
  const { harness, services, id, connect } = await startOutage(t);
  await harness.acknowledge(id, { by: "grace" });
  await harness.sent(2);
  await harness.after(0);
  const { engine } = harness.past;
  const key = INCIDENT_KEY_PREFIX + id;
  const { timeline: _timeline, ...released } = JSON.parse(readDocument(engine.tables, key));
  await engine.propose({ kind: "keep-documents" }, [{ key, text: JSON.stringify(released) }]);
  await harness.release("second", services);
  const { timeline } = await (await connect())(`/incidents/${id}`);
  assert.deepEqual(
    timeline.map(({ kind }) => kind),
    ["release", "started", "detected", "acknowledged", "release"],
  );
});
