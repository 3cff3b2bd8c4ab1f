/** Incidents and their acknowledgements, from the watch to a receiver. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { HoldfastError } from "@holdfast/protocol";
import { service } from "@holdfast/sdk";

import { WatchRig } from "./testing/watch-rig.ts";

const SERVICES = [service("idle", { go: async () => {} })];
const PROBLEM = { code: "outbox-unreachable", message: "The database does not respond" };

/** Opens an incident while the engine rejects all writes. */
async function openWhileOverloaded(t: TestContext) {
  const rig = await WatchRig.start(t, SERVICES);
  const submit = t.mock.method(rig.past.engine, "submit", () => {
    throw new HoldfastError("overloaded", { reason: "the store cannot keep up" });
  });
  rig.problems = [PROBLEM];
  await rig.after(1);
  const [{ id }] = (await rig.after(2)).open;
  submit.mock.restore();
  return { rig, id };
}

test("an incident that began while the engine was overloaded is stored later, and survives a restart", async (t) => {
  const { rig, id } = await openWhileOverloaded(t);
  await rig.after(1);
  await rig.release("first", SERVICES);
  assert.deepEqual(
    (await rig.after(2)).open.map((incident) => incident.id),
    [id],
  );
  assert.deepEqual(await rig.sent(1), ["began server page"]);
});

test("each change of an acknowledgement is sent with its own id, and a restart repeats none", async (t) => {
  const { rig, id } = await openWhileOverloaded(t);
  await rig.acknowledge(id, { by: "ada" });
  await rig.sent(2);
  await rig.release("first", SERVICES);
  assert.equal((await rig.after(1)).open[0].acknowledged.by, "ada");
  await rig.unacknowledge(id);
  await rig.sent(3);
  await rig.acknowledge(id);
  assert.deepEqual(
    await rig.sent(4),
    ["began", "acknowledged", "unacknowledged", "acknowledged"].map((event) => `${event} server page`),
  );
  assert.equal(new Set(rig.taken.map((alert) => alert.id)).size, 4);
  assert.match(rig.taken[2].text, /^No longer acknowledged: .*\nThe database does not respond\n/);
});
