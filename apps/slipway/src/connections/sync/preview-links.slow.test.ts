import assert from "node:assert/strict";
import { it } from "node:test";

import { TerminalError } from "@holdfast/sdk/v1";

import { listLinkPorts } from "../../database/link-ports.ts";
import { ProjectSettingsOperations } from "../../operations/project-settings.ts";
import { EnvVarOperations } from "../../operations/variables.ts";
import { findRoute, linkOf, reachedDeployment } from "../../testing/follow-links.ts";
import { SyncHarness } from "./testing/sync-harness.ts";

/** Connects "shop" and "blog" to one repository. */
async function openMonorepo(blog: { readonly watch?: readonly string[] } = {}): Promise<SyncHarness> {
  const site = await SyncHarness.open({ watch: ["shop", "lib"] });
  await site.connect(blog, "blog");
  await site.poll();
  return site;
}

async function latest(site: SyncHarness, project: string, environment = "pr-1") {
  const row = (await site.deployments(environment, project)).at(-1);
  assert.ok(row);
  return row;
}

it("links the previews of a pull request to each other, and to no other pull request", async () => {
  await using site = await openMonorepo();
  site.provider.open("one");
  site.provider.open("two");
  await site.poll();
  await site.restart();
  for (const environment of ["pr-1", "pr-2"]) {
    const [shop, blog] = [await latest(site, "shop", environment), await latest(site, "blog", environment)];
    assert.equal(reachedDeployment(site.world, shop.id, "BLOG_URL"), blog.id);
    assert.equal(reachedDeployment(site.world, blog.id, "SHOP_URL"), shop.id);
  }
  for (const number of [1, 2]) site.provider.states.set(number, "closed");
  await site.poll();
  assert.deepEqual(await listLinkPorts(site.deps.database.read), []);
  assert.ok([...site.world.deps.edge.routes.values()].every(({ port = 20_000 }) => port >= 20_000));
});

it("gives an error for a failed or deleted sibling, even if another environment takes its name", async (t) => {
  await using site = await openMonorepo();
  const { world, provider } = site;
  const build = world.deps.builder.build.bind(world.deps.builder);
  const failing = t.mock.method(world.deps.builder, "build", (request: Parameters<typeof build>[0]) =>
    request.projectName === "blog" ? Promise.reject(new TerminalError("broken")) : build(request),
  );
  provider.open("one");
  await site.poll();
  const shop = await latest(site, "shop");
  assert.equal(findRoute(world, linkOf(world, shop.id, "BLOG_URL"))?.state, "offline");
  failing.mock.restore();
  provider.push("one", "blog");
  await site.poll();
  const blog = await latest(site, "blog");
  assert.equal(reachedDeployment(world, shop.id, "BLOG_URL"), blog.id);
  await world.environments.removePreview(blog.environmentId, "ada");
  await site.poll();
  await world.deploy({ project: "blog", environment: "pr-1" });
  assert.equal(findRoute(world, linkOf(world, shop.id, "BLOG_URL"))?.state, "offline");
  assert.deepEqual((await world.views.deployment(shop.id))?.links?.[0], {
    variable: "BLOG_URL",
    project: "blog",
  });
});

it("reaches the production of a project without changes, says so, and switches when it gets a preview", async () => {
  await using site = await openMonorepo({ watch: ["blog"] });
  const { world, provider } = site;
  provider.open("one");
  await site.poll();
  const shop = await latest(site, "shop");
  assert.equal(reachedDeployment(world, shop.id, "BLOG_URL"), (await latest(site, "blog", "production")).id);
  const detail = await world.views.deployment(shop.id);
  assert.equal(detail?.links?.[0]?.environment, "production");
  assert.match(detail.steps.map(({ note }) => note).join(), /reaches production while/);
  provider.push("one", "blog");
  await site.poll();
  assert.equal(reachedDeployment(world, shop.id, "BLOG_URL"), (await latest(site, "blog")).id);
});

it("does not reach production while the sibling cannot process a commit, or after the pull request is reopened", async () => {
  await using site = await openMonorepo({ watch: ["blog"] });
  const { world, provider } = site;
  const reached = async () => reachedDeployment(world, (await latest(site, "shop")).id, "BLOG_URL");
  provider.open("one");
  await site.poll();
  provider.push("one", "blog");
  const fetch = `fetch ${provider.push("one", "shop")}`;
  // Only "shop" gets the commit. The projects ask in the order of their random IDs.
  const projects = await site.deps.database.read.selectFrom("project").select("name").orderBy("id").execute();
  const shopTurn = 1 + projects.findIndex(({ name }) => name === "shop");
  provider.onRequest = (request) => {
    if (request === fetch && provider.requests.filter((each) => each === fetch).length !== shopTurn)
      throw new Error("unavailable");
  };
  await site.poll();
  assert.equal((await site.deployments("pr-1", "shop")).length, 2);
  assert.equal(await reached(), undefined);
  provider.onRequest = () => undefined;
  for (const state of ["open", "closed", "open"] as const) {
    provider.states.set(1, state);
    await site.poll();
    if (state === "open") assert.equal(await reached(), (await latest(site, "blog")).id);
  }
});

it("never reaches production with links by name, and lets a variable win", async () => {
  await using site = await openMonorepo({ watch: ["blog"] });
  const { world, provider } = site;
  await new ProjectSettingsOperations(world.core).change("shop", { links: "by-name" }, "ada");
  const own = { name: "SHOP_URL", value: "https://shop.example", isSecret: false };
  await new EnvVarOperations(world.core).set({ project: "shop", environment: "pr-1" }, [own], "ada");
  provider.open("one");
  await site.poll();
  const { id } = await latest(site, "shop");
  assert.equal(findRoute(world, linkOf(world, id, "BLOG_URL"))?.state, "offline");
  assert.equal(linkOf(world, id, "SHOP_URL"), own.value);
});

it("does not treat the same pull request number in another repository as a sibling", async () => {
  await using site = await SyncHarness.open();
  await site.connect({ connection: "connection_2" }, "blog", "https://other.invalid/acme/blog");
  await site.poll();
  site.provider.open("one");
  await site.poll();
  await latest(site, "blog");
  const { id } = await latest(site, "shop");
  assert.equal(reachedDeployment(site.world, id, "BLOG_URL"), (await latest(site, "blog", "production")).id);
});
