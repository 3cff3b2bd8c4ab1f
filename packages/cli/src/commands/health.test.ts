import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";

import { service } from "@holdfast/sdk";

import { QueryHarness } from "../../../server/src/sql/testing/query-harness.ts";
import { runInProcess } from "../testing/run-in-process.ts";

test("the printed status is ok only if the exit code is 0", async (t) => {
  const { server } = await QueryHarness.start(t, [service("mail", { send: async () => "sent" })]);
  const run = (...words) => runInProcess(["health", "--admin-url", server.adminUrl, ...words]);
  const healthy = await run();
  assert.equal(healthy.code, 0);
  assert.match(healthy.stdout, /^Status +ok\n/);

  const health = server.engine.health();
  t.mock.method(server.engine, "health", () => ({ ...health, clockAheadMs: 120_000 }));
  const { code, stdout } = await run();
  assert.equal(code, 1);
  assert.match(stdout, /^Status +running, with 1 problem\n/);
  // Programs rely on a `status` that ignores problems outside the server.
  const { status, problems } = JSON.parse((await run("--json")).stdout);
  assert.deepEqual([status, problems.length], ["ok", 1]);
});

test("the loss of the last follower is printed, and does not change the exit code", async (t) => {
  const { server } = await QueryHarness.start(t, []);
  const health = await (await fetch(`${server.adminUrl}/health`)).json();
  const problems = [{ code: "cluster-no-followers", message: "Alone" }];
  await using alone = createServer((_req, res) =>
    res.writeHead(200, { "content-type": "application/json" }).end(JSON.stringify({ ...health, problems })),
  ).listen(0, "127.0.0.1");
  await once(alone, "listening");
  const { code, stdout } = await runInProcess([
    "health",
    "--admin-url",
    `http://127.0.0.1:${alone.address().port}`,
  ]);
  assert.equal(code, 0);
  assert.match(stdout, /^Problem +Alone$/m);
});
