import assert from "node:assert/strict";
import { it } from "node:test";

import { isInBacklog } from "@holdfast/engine";
import { serve, service } from "@holdfast/sdk";
import { freePort, until } from "@holdfast/testkit";

import { QueryHarness } from "./testing/query-harness.ts";

it("next_retry_at is set for a call in the backlog of an unreachable deployment", async (t) => {
  const harness = await QueryHarness.start(t);
  const { tables } = harness.server.engine;
  const services = [service("mail", { send: async () => {} })];
  const served = await serve({ services, port: await freePort(), drainTimeout: "1ms" });
  const { ok } = await harness.post({ uri: served.url }, {}, "/deployments");
  await served.close();
  assert.ok(ok);
  const ids = await Promise.all(Array.from({ length: 30 }, () => harness.send("/mail/send")));
  await until(() => ids.filter((id) => isInBacklog(tables.invocations.get(id))).length > 20);
  const rows = await harness.rows("SELECT next_retry_at FROM sys_invocation WHERE status = 'backing-off'");
  assert.ok(rows.length > 0);
  assert.ok(rows.every((row) => row["next_retry_at"] !== undefined));
});
