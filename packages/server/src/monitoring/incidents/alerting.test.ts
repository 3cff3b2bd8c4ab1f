/** Tests incidents and their acknowledgements end to end, from the watch to a receiver. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { HoldfastError } from "@holdfast/protocol";
import { service } from "@holdfast/sdk";

import { WatchHarness } from "./testing/watch-harness.ts";

const SERVICES = [service("idle", { go: async () => {} })];
const PROBLEM = { code: "outbox-unreachable", message: "The database does not respond" };

/** Opens an incident while the engine rejects all writes. */
async function openWhileOverloaded(t: TestContext) {
  const harness = await WatchHarness.start(t, SERVICES);
  const submit = t.mock.method(harness.past.engine, "submit", () => {
    throw new HoldfastError("overloaded", { reason: "the store cannot keep up" });
  });
  harness.problems = [PROBLEM];
  await harness.after(1);
  const [{ id }] = (await harness.after(2)).open;
  submit.mock.restore();
  return { harness, id };
}

test("an incident that began while the engine was overloaded is stored later, and survives a restart", async (t) => {
  const { harness, id } = await openWhileOverloaded(t);
  await harness.after(1);
  await harness.release("first", SERVICES);
  assert.deepEqual(
    (await harness.after(2)).open.map((incident) => incident.id),
    [id],
  );
  assert.deepEqual(await harness.sent(1), ["began server page"]);
});

test("each change of an acknowledgement is sent with its own id, and a restart repeats none", async (t) => {
  const { harness, id } = await openWhileOverloaded(t);
  await harness.acknowledge(id, { by: "ada" });
  await harness.sent(2);
  await harness.release("first", SERVICES);
  assert.equal((await harness.after(1)).open[0].acknowledged.by, "ada");
  await harness.unacknowledge(id);
  await harness.sent(3);
  await harness.acknowledge(id);
  assert.deepEqual(
    await harness.sent(4),
    ["began", "acknowledged", "unacknowledged", "acknowledged"].map((event) => `${event} server page`),
  );
  assert.equal(new Set(harness.taken.map((alert) => alert.id)).size, 4);
  assert.match(harness.taken[2].text, /^No longer acknowledged: .*\nThe database does not respond\n/);
});
