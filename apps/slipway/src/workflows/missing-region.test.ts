import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { World } from "../testing/world.ts";

const PREVIEW = "shop-next.localhost";

/** Changes the name of the first region, as a restart with a different configuration does. */
async function renameFirstRegion({ machine }: World, name: string): Promise<void> {
  Object.assign(machine.regions[0], { name });
  await machine.desired.apply();
}

describe("a deployment in a region that is no longer configured", () => {
  for (const regions of [["fra"], ["fra", "iad"]])
    it(`is offline as an idle preview in ${regions.join(" and ")}, until the region is restored`, async () => {
      await using world = await World.open();
      world.machine.builder.settings = { regions };
      const preview = await world.deploy({ environment: "next" });
      await world.advance("2h");
      await world.look();
      assert.equal(await world.statusOf(preview), "stopped");
      await renameFirstRegion(world, "renamed");
      const { routes } = world.machine.edge;
      assert.equal(routes.get(PREVIEW).state, "offline");
      assert.match(routes.get(PREVIEW).reason, /a region that is no longer configured/);
      assert.doesNotMatch(routes.get(PREVIEW).reason, /fra|renamed/);

      const { environmentId } = await world.views.place("shop", "next");
      let failure;
      world.environments.wake(environmentId, { actor: "ada" }).catch((error) => (failure = error));
      await world.advance("5s");
      assert.match(failure?.message, /Unknown region "fra"/);

      await renameFirstRegion(world, "fra");
      assert.equal(routes.get(PREVIEW).state, undefined);
      await world.environments.wakeForRequest(preview);
      await world.advance("5s");
      assert.equal(await world.statusOf(preview), "ready");
    });

  for (const [regions, state] of [
    [["fra"], "offline"],
    [["fra", "iad"], undefined],
  ])
    it(`is ${state ?? "still served"} if it is running in ${regions.join(" and ")}`, async () => {
      await using world = await World.open();
      world.machine.builder.settings = { regions };
      const live = await world.deploy();
      await renameFirstRegion(world, "renamed");
      for (const host of ["shop.localhost", `${live}.localhost`])
        assert.equal(world.machine.edge.routes.get(host).state, state);
    });

  it("has the same note as its environment, and can be replaced in another region", async () => {
    await using world = await World.open();
    world.machine.builder.settings = { regions: ["fra"] };
    const live = await world.deploy();
    await renameFirstRegion(world, "renamed");
    const { notes } = await world.views.deployment(live);
    assert.match(notes?.[0], /^fra: the region is not configured/);
    assert.deepEqual(notes, (await world.production()).notes);

    world.machine.builder.settings = { regions: ["iad"] };
    const next = await world.deploy();
    const { deployment, state } = world.machine.edge.routes.get("shop.localhost");
    assert.deepEqual([deployment, state], [next, undefined]);
  });
});
