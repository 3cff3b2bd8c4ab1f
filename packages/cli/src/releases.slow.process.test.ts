/** Tests release histories and rollbacks across several releases, with a real server and the CLI. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { serve, service, TerminalError } from "@holdfast/sdk";
import { freePort, until } from "@holdfast/testkit";

import { CommandHarness } from "./testing/command-harness.ts";

const harness = await CommandHarness.open([service("idle", { run: () => {} })]);
const { text, json, refused } = harness.commands;
const admin = () => harness.client.admin;
const options = { inactivityTimeout: 0, journalRetention: "1d", retry: { initial: "1h", max: "1h" } };
const YES = ["--reason", "it is broken", "--yes"];

/** A version whose name starts with "bad" fails. With the input "wait", a call sleeps first. */
const versionOf = (name: string, version: string) =>
  service(name, options, {
    run: async (ctx, input) => {
      if (input === "wait") await ctx.sleep("30d");
      if (input.startsWith("reject ")) throw new TerminalError(input.slice("reject ".length));
      return ctx.run("work", () =>
        version.startsWith("bad") ? Promise.reject(new Error(version)) : version,
      );
    },
  });

/** An address whose code can be replaced. */
class Address {
  readonly #names: readonly string[];
  #endpoint;

  constructor(t: TestContext, ...names: readonly string[]) {
    this.#names = names;
    t.after(() => this.#endpoint?.close());
  }

  async start(version: string, release?: string, more = []): Promise<string> {
    const port = this.#endpoint?.port ?? (await freePort());
    await this.#endpoint?.close();
    const services = [...this.#names.map((name) => versionOf(name, version)), ...more];
    this.#endpoint = await serve({ services, port, release, log: () => {} });
    return this.#endpoint.url;
  }

  async deploy(version: string): Promise<string> {
    const url = await this.start(version, version);
    return (await json("deployments", "register", url, "--force", "--no-check")).deployment.id;
  }
}

const reaches = (id: string, status: string) =>
  until(async () => (await admin().invocations.get(id)).status === status, status);

async function calls(name: string, status: string, count = 3): Promise<string[]> {
  const input = status === "suspended" ? "wait" : "go";
  const sent = Array.from({ length: count }, () => admin().services.send(name, "run", { input }));
  const ids = (await Promise.all(sent)).map(({ invocationId }) => invocationId);
  for (const id of ids) await reaches(id, status);
  return ids;
}

const answerOf = (name: string) => harness.client.call(versionOf(name, "").run, "go");
const summary = async (name: string) =>
  (await json("services", "releases", name)).releases.map(
    (each) => `${each.name} ${each.status} ${each.health}`,
  );

test("after a broken hotfix and kill -9, a rollback moves the runs of both bad releases to the last healthy one", async (t) => {
  const stuck: string[] = [];
  for (const version of ["v1", "bad2", "idle3", "bad4"]) {
    const url = await new Address(t, "taxes").start(version);
    assert.match(
      await text("deployments", "register", url, "--release", version),
      new RegExp(`Release: ${version}`),
    );
    if (version === "v1") await calls("taxes", "completed");
    if (version.startsWith("bad")) stuck.push(...(await calls("taxes", "backing-off")));
  }
  await harness.server.kill();
  await harness.start(harness.data);
  const plan = await text("services", "rollback", "taxes", "--dry-run");
  for (const sentence of [
    "Release v1 is the last healthy release: 3 of 3 calls succeeded.",
    "Skipped idle3 (unproven): no call has completed on it.",
    "Skipped bad2 (failing): 3 of 3 calls failed in handler run.",
    "cannot verify their code",
    "6 in-flight invocations move to that deployment",
  ])
    assert.ok(plan.includes(sentence), `${sentence}\n${plan}`);
  assert.match(
    await text("services", "rollback", "taxes", "--to", "bad2", "--dry-run"),
    /bad2 of taxes is failing/,
  );

  // Two operators roll back concurrently.
  const both = await Promise.all([1, 2].map(() => json("services", "rollback", "taxes", ...YES)));
  assert.deepEqual(
    both.map(({ releases }) => releases.to.name),
    ["v1", "v1"],
  );
  for (const id of stuck) await reaches(id, "completed");
  assert.deepEqual(await summary("taxes"), [
    "bad4 standby rolled-back",
    "idle3 standby rolled-back",
    "bad2 standby rolled-back",
    "v1 current healthy",
  ]);
  assert.match(await text("services", "releases", "taxes"), /v1 +rollback\n.*bad4 +registration/);
  assert.match(await text("services", "rollback", "taxes", ...YES), /^Nothing to roll back/);
});

test("blue/green with two addresses rolls back to the other address in every cycle", async (t) => {
  let [live, spare] = [new Address(t, "wages"), new Address(t, "wages")];
  let deployment = await live.deploy("v0");
  for (let cycle = 0; cycle < 3; cycle++) {
    const [sleeper] = await calls("wages", "suspended", 1);
    await calls("wages", "completed");
    await spare.deploy(`bad${cycle}`);
    const stuck = await calls("wages", "backing-off");
    const { releases } = await json("services", "rollback", "wages", ...YES);
    assert.deepEqual(
      [releases.to.name, releases.isVerified, await answerOf("wages")],
      [`v${cycle}`, true, `v${cycle}`],
    );
    for (const id of stuck) await reaches(id, "completed");
    assert.equal((await admin().invocations.get(sleeper)).deployment, deployment);
    deployment = await spare.deploy(`v${cycle + 1}`);
    [live, spare] = [spare, live];
  }
});

test("a rollback changes nothing if the healthy code is no longer served", async (t) => {
  const [blue, green] = [new Address(t, "rents"), new Address(t, "rents")];
  await blue.deploy("v1");
  await calls("rents", "completed");
  await green.deploy("bad2");
  await calls("rents", "backing-off");
  const reason = async () =>
    (await refused(4, "release-not-served", "services", "rollback", "rents", ...YES)).message;
  await blue.start("bad3", "bad3");
  assert.match(await reason(), /Release v1 .* now reports release bad3/);
  await blue.start("bad3", undefined, [versionOf("added", "bad3")]);
  assert.match(await reason(), /handlers .* have changed/);
  assert.deepEqual(await summary("rents"), ["bad2 current failing", "v1 standby healthy"]);
  await blue.deploy("bad3");
  assert.match(await reason(), /different code was registered/);
});

test("a confirmation is rejected if code was registered after the plan, even at the same address", async (t) => {
  const [blue, green] = [new Address(t, "fees"), new Address(t, "fees")];
  await blue.deploy("v1");
  await green.deploy("bad2");
  const { releases } = await admin().services.rollBack("fees", { dryRun: true });
  await green.deploy("v3");
  const confirmed = { reason: "late", to: releases.to.id, from: releases.from.id };
  await assert.rejects(admin().services.rollBack("fees", confirmed), { code: "deployment-contended" });
  assert.equal(await answerOf("fees"), "v3");
});

test("after a forced registration of the earlier address, a rollback to it moves the remaining invocations", async (t) => {
  const blue = new Address(t, "tolls");
  const to = await blue.deploy("v1");
  const from = await new Address(t, "tolls").deploy("bad2");
  const stuck = await calls("tolls", "backing-off");
  // These are the requests that release 0.3 sends for `deployments activate` and for a confirmed `services roll-back
  // --to`.
  await blue.deploy("v1");
  const { going } = await admin().services.rollBack("tolls", { because: "broken", to, from });
  assert.equal(going.count, 3);
  for (const id of stuck) await reaches(id, "completed");
});

test("the plan lists the errors that a restart would repeat, and no hint suggests the broken release", async (t) => {
  const to = await new Address(t, "tickets").deploy("v1");
  const url = await new Address(t, "tickets").start("bad2", "bad2");
  const more = [service("tickets", options, { run: () => {}, added: () => {} })];
  await json("deployments", "register", url, "--no-check");
  for (const error of ["card declined", "invalid barcode 11", "invalid barcode 12"]) {
    const { invocationId } = await admin().services.send("tickets", "run", { input: `reject ${error}` });
    await reaches(invocationId, "completed");
  }
  await json("deployments", "register", await new Address(t).start("bad3", "bad3", more), "--no-check");
  assert.match(
    await text("services", "rollback", "tickets", "--dry-run"),
    /Errors: 2 with "invalid barcode 1\d", 1 with "card declined"\. A restart reruns all of them/,
  );
  for (const words of [
    ["services", "rollback", "tickets", ...YES],
    ["deployments", "activate", to],
  ])
    assert.match((await refused(4, "breaking-change", ...words)).hint, /repeat the command with --breaking/);
  await text("services", "rollback", "tickets", ...YES, "--breaking");
  const [{ warnings }] = (await admin().deployments.register({ url })).changes;
  assert.match(warnings[0], /bad2 at this address stays on standby: it was rolled back/);
  assert.doesNotMatch(warnings[0], /activate/);
});

test("a service that has moved to its own deployment stays there, and an activation keeps the label", async (t) => {
  const url = await new Address(t, "cart", "search").start("v1");
  const { deployment } = await json("deployments", "register", url, "--release", "4f2a9c1d0011");
  await new Address(t, "search").deploy("v2");
  await new Address(t, "cart").deploy("bad2");
  assert.match(
    await text("services", "rollback", "cart", "--to", "4f2a9c1", ...YES),
    /Service search has moved/,
  );
  assert.deepEqual([await answerOf("cart"), await answerOf("search")], ["v1", "v2"]);
  await text("deployments", "activate", deployment.id);
  assert.deepEqual(await summary("search"), ["v2 standby rolled-back", "4f2a9c1d0011 current unproven"]);
  await refused(1, "request-invalid", "deployments", "register", url, "--release", "two words");
});
