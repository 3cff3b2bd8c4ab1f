import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { World } from "../testing/world.ts";

const HOST = "shop.localhost";

describe("a project", () => {
  it("is off the net at once, and deleted in three days with all that belongs to it", async () => {
    await using world = await World.open();
    const live = await world.deploy();
    const { id: environment } = await world.production();
    await world.deletions.delete("shop", "ada");
    assert.deepEqual(world.machine.regions[0].running, []);
    assert.equal(world.machine.edge.routes.get(HOST)?.state, "offline");
    await world.advance("71h");
    assert.equal((await world.views.projects()).length, 1);
    await world.advance("2h");
    assert.deepEqual(await world.views.projects(), []);
    assert.deepEqual(world.machine.removed, [live, environment]);
    assert.deepEqual(world.machine.store.released, [live]);
    assert.equal(world.machine.edge.routes.get(HOST)?.deployment, undefined);
    assert.equal(await world.statusOf(await world.deploy()), "ready");
  });

  it("can be restored until the last second, and a second deletion has its full time", async () => {
    await using world = await World.open();
    const live = await world.deploy();
    await world.deletions.delete("shop", "ada");
    await world.advance("71h59m59s");
    await world.deletions.restore("shop", "ada");
    await world.advance("1h");
    assert.deepEqual(world.machine.regions[0].running, [live]);
    assert.equal(world.machine.edge.routes.get(HOST)?.deployment, live);
    await assert.rejects(world.deletions.restore("shop", "ada"), /not to be deleted/);

    const { isOld } = await world.deletions.delete("shop", "ada");
    assert.equal(isOld, false);
    assert.equal((await world.deletions.delete("shop", "ben")).isOld, true);
    await world.advance("71h");
    assert.equal((await world.views.projects()).length, 1);
    await world.advance("2h");
    assert.deepEqual(await world.views.projects(), []);
  });

  it("is deleted although the call for it was lost", async () => {
    await using world = await World.open();
    await world.deploy();
    await world.deletions.delete("shop", "ada");
    const { invocationId } = await world.machine.database.read
      .selectFrom("deletion")
      .select("invocationId")
      .executeTakeFirstOrThrow();
    await world.engine.handle(invocationId ?? "").act("kill");
    await world.advance("73h");
    assert.equal((await world.views.projects()).length, 1);
    await world.look();
    await world.advance("1s");
    assert.deepEqual(await world.views.projects(), []);
  });

  it("ends what is under way when it is to be deleted", async () => {
    await using world = await World.open();
    const id = await world.begin();
    world.machine.regions[0].slow.add(id);
    await world.advance("1s");
    await world.deletions.delete("shop", "ada");
    await world.advance("1s");
    const detail = await world.views.deployment(id);
    assert.deepEqual([detail?.status, detail?.failure?.code], ["cancelled", "project_deleted"]);
    assert.deepEqual(world.machine.regions[0].running, []);
  });

  it("of the same name from another folder is refused, with the ways out", async () => {
    await using world = await World.open();
    await world.deploy({ name: "api", origin: "/north/api" });
    await assert.rejects(
      world.begin({ name: "api", origin: "/south/api" }),
      /from \/north\/api.*--project api/s,
    );
    await world.deploy({ name: "api", origin: "/south/api", project: "south-api" });
    await world.deploy({ name: "api", origin: "/elsewhere/api", project: "api" });
    await world.deploy({ name: "api", origin: "/elsewhere/api" });
    const names = (await world.views.projects()).map(({ name }) => name);
    assert.deepEqual(names, ["api", "south-api"]);
  });

  it("has another host name than one whose long name begins alike", async () => {
    await using world = await World.open();
    const name = "a-very-long-name-that-describes-the-billing-of-the-northern-region-of-";
    for (const end of ["europe", "america"]) await world.deploy({ name: name + end, origin: `/${end}` });
    const hosts = (await world.views.projects()).map(({ environments }) => environments[0]?.hosts[0]);
    assert.equal(new Set(hosts).size, 2);
    for (const host of hosts) assert.ok((host?.split(".")[0]?.length ?? 64) <= 63, host);
  });
});

describe("projects", () => {
  it("know each other's addresses, which stay the same", async () => {
    await using world = await World.open();
    await world.deploy({ name: "shop-api", origin: "/api" });
    await world.deploy({ name: "shop", origin: "/shop" });
    const variables = world.machine.regions[0].specs.find(({ host }) => host === HOST)?.variables ?? {};
    const port = world.machine.edge.routes.get("shop-api.localhost")?.port;
    assert.ok(port !== undefined);
    assert.deepEqual(variables, { SHOP_API_URL: `http://127.0.0.1:${port}` });
    await world.deploy({ name: "shop-api", origin: "/api" });
    assert.equal(world.machine.edge.routes.get("shop-api.localhost")?.port, port);
  });
});
