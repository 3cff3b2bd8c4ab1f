/** Tests the state routes for a cleared key, which has no row. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { AdminHarness } from "../../testing/admin-harness.ts";

const KEYS = "/services/Counter/state";
const KEY = `${KEYS}/ada`;

async function startWithState(t: TestContext): Promise<AdminHarness> {
  const harness = await AdminHarness.start();
  t.after(() => harness.close());
  assert.equal((await harness.send("PUT", KEY, { entries: { address: "Main Street" } })).status, 200);
  return harness;
}

test("a script can clear a key of a removed service repeatedly, verify the result, and write the key again", async (t) => {
  const harness = await startWithState(t);
  const { engine } = harness;
  await engine.propose({
    kind: "remove-deployment",
    id: engine.tables.service("Counter").deployment,
    force: true,
  });
  const entries = { count: 1 };
  assert.equal((await harness.send("PUT", `${KEYS}/bob`, { entries })).status, 404);
  for (const query of ["", "", "?expectedVersion=0"])
    assert.deepEqual((await harness.send("DELETE", KEY + query)).json, { version: 0 });
  assert.deepEqual((await harness.get(KEY)).json.entries, {});
  assert.deepEqual((await harness.get(KEYS)).json, { items: [] });
  for (const method of ["PUT", "PATCH"]) {
    assert.equal((await harness.send(method, KEY, { entries, expectedVersion: 0 })).status, 200);
    assert.deepEqual((await harness.get(KEY)).json.entries, entries);
    await harness.send("DELETE", KEY);
  }
  assert.equal((await harness.send("DELETE", "/services/Contour/state/ada")).status, 404);
});

test("a patch that expects empty state does not restore the entries that a concurrent clear has removed", async (t) => {
  const harness = await startWithState(t);
  const { engine } = harness;
  const propose = engine.propose.bind(engine);
  t.mock.method(engine, "propose", async (...record) => {
    await propose({ kind: "patch-state", service: "Counter", key: "ada", expectedVersion: -1, entries: [] });
    return propose(...record);
  });
  await harness.send("PATCH", KEY, { entries: { count: 1 }, expectedVersion: 0 });
  assert.deepEqual((await harness.get(KEY)).json.entries, { count: 1 });
});
