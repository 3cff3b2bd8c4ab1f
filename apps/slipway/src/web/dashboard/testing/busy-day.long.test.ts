import assert from "node:assert/strict";
import { it } from "node:test";

import { busyDay } from "./busy-day.ts";

it("the busy day has its projects, history, traffic and a slow build", async () => {
  await using opened = new AsyncDisposableStack();
  const { client, startSlowBuild } = await busyDay(opened);
  const target = { project: "storefront", environment: "production" };
  const deployments = await client.deployments(target);
  assert.deepEqual(
    deployments.map(({ number, isLive, canRollBackTo, failure }) => [
      number,
      isLive,
      canRollBackTo,
      failure?.code,
    ]),
    [
      [4, true, false, undefined],
      [3, false, true, undefined],
      [2, false, false, "build_command_failed"],
      [1, false, true, undefined],
    ],
  );
  assert.deepEqual(
    (await client.logSources(deployments[0].id)).map(({ name }) => name),
    ["build", "fra", "fra-1", "iad", "iad-1", "worker.emails"],
  );
  const { switches } = await client.traffic(target, { last: "24h" });
  assert.deepEqual(
    switches.map(({ kind, number }) => `${kind} ${number}`),
    ["deploy 3", "rollback 1", "deploy 4"],
  );
  const { environments } = await client.trafficOverview({ last: "24h" });
  assert.deepEqual(
    environments.map(({ project, points }) => `${project} ${points.length >= 24}`),
    ["backoffice true", "docs true", "payments-api true", "storefront true", "storefront false"],
  );
  const id = await startSlowBuild(600_000);
  for await (const { entries } of client.followLogEntries(id, { search: "resolving" }))
    if (entries.length > 0) break;
  assert.equal((await client.deployment(id)).status, "building");
});
