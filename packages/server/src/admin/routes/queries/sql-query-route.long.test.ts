/** Tests queries when the store is unavailable, and query authorization. */

import assert from "node:assert/strict";
import { test } from "node:test";

import { assertProblem } from "../../../ingress/testing/ingress-harness.ts";
import { QueryPool } from "../../../sql/query-process-pool.ts";
import { QueryHarness } from "../../../sql/testing/query-harness.ts";
import { AdminHarness } from "../../testing/admin-harness.ts";

const MIB = 1024 * 1024;
const limits = { timeMs: 50, rowsMax: 10, resultBytesMax: MIB, memoryBytesMax: 256 * MIB };

/** Starts an admin API whose store path points to a missing file. */
async function withoutStore(t, options = {}): Promise<AdminHarness> {
  const queries = new QueryPool({ limits, runningMax: 1, waitingMax: 1, ...options });
  const harness = await AdminHarness.start({ queries });
  t.after(() => harness.close());
  t.after(() => queries.close());
  Object.defineProperty(harness.engine.store, "filePath", { value: "/nowhere/checkpoint.db" });
  return harness;
}

test("an in-memory engine reports that queries are unavailable", async (t) => {
  const harness = await AdminHarness.start();
  t.after(() => harness.close());
  const response = await harness.send("POST", "/query", { query: "SELECT 1" });
  assertProblem(response, 503, "query-unavailable", "admin");
});

test("a query times out with the reason if the store cannot be written", async (t) => {
  const harness = await withoutStore(t);
  harness.engine.checkpoint = () => new Promise(() => undefined);
  const response = await harness.send("POST", "/query", { query: "SELECT 1" });
  assertProblem(response, 503, "query-unavailable", "admin");
  assert.match(response.json.message, /could not be brought up to date within 50 ms/);
});

test("a store that cannot be opened fails only the query", async (t) => {
  const harness = await withoutStore(t, { limits: { ...limits, timeMs: 60_000 } });
  assertProblem(await harness.send("POST", "/query", { query: "SELECT 1" }), 500, "query-failed", "admin");
  assert.equal((await harness.get("/health")).status, 200);
});

test("a query process that cannot be started fails only the query", async (t) => {
  const program = { file: "/nowhere/node", args: [] };
  const harness = await withoutStore(t, { program });
  const response = await harness.send("POST", "/query", { query: "SELECT 1" });
  assertProblem(response, 500, "query-failed", "admin");
});

test("queries are subject to the same access checks as every other admin request", async (t) => {
  const harness = await QueryHarness.start(t, [], { "admin.token": "secret" });
  const body = { query: "SELECT 1" };
  const authorized = { authorization: "Bearer secret" };
  assert.equal((await harness.post(body)).status, 401);
  assert.equal((await harness.post(body, { authorization: "Bearer other" })).status, 401);
  assert.equal((await harness.post(body, authorized)).status, 200);
  assert.equal((await harness.post(body, { ...authorized, origin: "http://evil.example" })).status, 403);
  assert.equal((await harness.post(body, { ...authorized, "content-type": "text/plain" })).status, 415);
  assert.equal((await harness.post({ query: 1 }, authorized)).status, 400);
  assert.equal((await harness.post({ ...body, limit: 1 }, authorized)).status, 400);
  assert.equal((await harness.post({ ...body, parameters: [{}] }, authorized)).status, 400);
  assert.equal((await fetch(`${harness.server.adminUrl}/query`, { headers: authorized })).status, 405);
});

test("a running query ends when the server closes", async (t) => {
  const harness = await QueryHarness.start(t, [], { "query.timeLimit": "1h" });
  const endless = "WITH RECURSIVE n(x) AS (SELECT 1 UNION ALL SELECT x FROM n) SELECT count(*) FROM n";
  const asked = harness.post({ query: endless }).then(
    ({ status }) => status,
    () => "cut off",
  );
  await harness.rows("SELECT 1");
  await harness.server.close();
  assert.ok(["cut off", 500, 503].includes(await asked));
});
