import assert from "node:assert/strict";
import { it } from "node:test";

import { updateRow } from "../database/queries.ts";
import { TestSlipway } from "../testing/test-slipway.ts";
import { pruneDeployments } from "./retention.ts";

it("old deployments are deleted, except for the newest ones that were live", async () => {
  await using world = await TestSlipway.open();
  const ids: string[] = [];
  for (let number = 0; number < 13; number++) ids.push(await world.deploy());
  assert.deepEqual(await pruneDeployments(world.core), []);
  await world.advance("15d");
  // The live deployment and ten others are kept.
  assert.deepEqual((await pruneDeployments(world.core)).toSorted(), ids.slice(0, 2).toSorted());
  assert.equal((await world.views.deployments()).length, 11);
  assert.deepEqual(world.deps.store.released.toSorted(), ids.slice(0, 2).toSorted());
});

it("a deployment that was in flight for weeks is kept for 14 days after its end", async () => {
  await using world = await TestSlipway.open();
  const id = await world.begin();
  world.deps.regions[0].slow.add(id);
  await world.advance("5s");
  const createdAt = world.engine.clock.now() - 21 * 86_400_000;
  await world.deps.database.change((change) => updateRow(change, "deployment", id, { createdAt }));
  await world.deployments.cancel(id, "ada");
  await world.advance("13d");
  assert.deepEqual([await pruneDeployments(world.core), await world.statusOf(id)], [[], "cancelled"]);
  await world.advance("2d");
  assert.deepEqual(await pruneDeployments(world.core), [id]);
});

it("a scheduled removal happens unless the deployment goes live again first", async () => {
  await using world = await TestSlipway.open();
  const removed = await world.deploy();
  const retained = await world.deploy();
  const live = await world.deploy();
  await world.deps.database.change((change) =>
    change
      .updateTable("deployment")
      .set({ removeAt: world.engine.clock.now() + 1_000 })
      .where("id", "!=", live)
      .execute(),
  );
  await world.environments.promote(retained, { actor: "ada" });
  await world.environments.promote(live, { actor: "ada" });
  await world.advance("1m");
  assert.deepEqual(await pruneDeployments(world.core), [removed]);
});
