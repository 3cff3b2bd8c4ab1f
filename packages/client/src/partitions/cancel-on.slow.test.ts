import assert from "node:assert/strict";
import { it } from "node:test";

import { connect } from "@holdfast/client";
import { event, handler, serve, service, workflow } from "@holdfast/sdk";
import { freePort, TemporaryDirectory } from "@holdfast/testkit";

import { growData, serveUnpartitioned } from "../../../server/src/hosts/standalone/testing/partitions.ts";
import { connectPartitions } from "../testing/partitions.ts";

const removed = event<string>("removed", { key: (org) => org });
const jobs = service("jobs", { run: handler({ cancelOn: removed }, async (_ctx, input: number) => input) });
const flow = workflow("flow", async (_ctx, input: number) => input);
const services = [jobs, flow];

it("cancels and replaces calls in every partition after growth", { timeout: 60_000 }, async (t) => {
  const data = new TemporaryDirectory();
  const handlers = await serve({ services, port: await freePort(), log: () => {} });
  t.after(() => handlers.close());
  const old = await serveUnpartitioned(data.path);
  t.after(() => old.close());
  const client = connect({ url: old.ingressUrl, adminUrl: old.adminUrl });
  await client.admin.deployments.register({ url: handlers.url });
  assert.deepEqual((await client.admin.services.get("jobs")).handlers[0].cancelOn, ["removed"]);
  const warn = t.mock.method(console, "warn", () => {});
  await client.workflow(flow, "k", { singleton: "replace" }).submit(1);
  assert.match(warn.mock.calls[0].arguments[0], /no effect on the workflow "flow"/);
  const ids: string[] = [];
  for (let index = 0; index < 9; index++)
    ids.push(
      (await client.send(jobs.run, index, { delay: "1d", group: "a", idempotencyKey: `k${index}` }))
        .invocationId,
    );
  const replace = { delay: "1d", group: "b", singleton: "replace" } as const;
  const draft = await client.send(jobs.run, 0, replace);
  await old.close();

  await growData(data.path, 3);
  const { clients, servers, stop } = await connectPartitions(t, services, { data: data.path });
  t.after(() => data[Symbol.dispose]());
  const statuses = () =>
    servers.map(({ engine }) =>
      [...new Set(ids.flatMap((id) => engine.tables.invocations.get(id)?.status ?? []))].join(),
    );
  assert.deepEqual(statuses(), ["scheduled", "scheduled", "scheduled"]);
  await clients[0].emit(removed, "a");
  assert.deepEqual(statuses(), ["completed", "completed", "completed"]);
  for (const each of clients) assert.equal(await each.call(jobs.run, 1, { group: "a" }), 1);
  await clients[1].send(jobs.run, 1, replace);
  await assert.rejects(clients[0].invocation(draft.invocationId).attach(), { code: "superseded" });

  await stop(2);
  const response = await fetch(`${servers[0].ingressUrl}/restate/events/removed?key=a`, { method: "POST" });
  assert.equal((await response.json()).error, "outcome-unknown");
});
