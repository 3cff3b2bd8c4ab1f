/** Tests moving invocations to new code while they make progress and while the server crashes. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { CommandHarness, served } from "./testing/command-harness.ts";

const post = service("post", { signal: async (ctx, [id, name]) => ctx.sendSignal(id, name) });
const harness = await CommandHarness.open([post]);
const { text, json } = harness.commands;
const admin = () => harness.client.admin;
const signal = (id, name) => harness.client.call(post.signal, [id, name]);
const sleeps = (id) => until(async () => (await admin().invocations.get(id)).status === "suspended");

/** The new code is compatible with a run only until the run has executed its third step on the old code. */
const looping = (version) =>
  service(
    "loop",
    { inactivityTimeout: 0, versioning: version === "new" ? "newest" : "pinned" },
    {
      run: async (ctx) => {
        for (let round = 0; round < 6; round++) {
          await ctx.signal("next");
          await ctx.run(round === 2 ? `third ${version}` : "step", () => 1);
        }
        return version;
      },
    },
  );

test("runs that progress during their replay check, with a crash in between, complete on one version or the other", async () => {
  await using older = await served([looping("old")]);
  await using newer = await served([looping("new")]);
  await text("deployments", "register", older.url);
  const sent = await Promise.all(Array.from({ length: 30 }, () => harness.client.send(looping("old").run)));
  const ids = sent.map(({ invocationId }) => invocationId);
  const next = (some) => Promise.all(some.map((id) => signal(id, "next")));
  await next([...ids, ...ids]);
  await Promise.all(ids.map(sleeps));
  const { deployment } = await json("deployments", "register", newer.url, "--no-check");
  // Requesting the list starts the moves immediately. Meanwhile, half of the runs execute their third step.
  void admin()
    .deployments.unserved()
    .catch(() => {});
  await next(ids.slice(15));
  await harness.server.kill();
  await harness.start(harness.data);
  await until(async () =>
    (await Promise.all(ids.slice(0, 15).map((id) => admin().invocations.get(id)))).every(
      (each) => each.deployment === deployment.id,
    ),
  );
  await next([...ids, ...ids, ...ids, ...ids]);
  const results = await Promise.all(ids.map((id) => json("invocations", "attach", id)));
  assert.deepEqual(new Set(results.slice(0, 15)), new Set(["new"]));
  for (const id of ids) {
    const { events } = await admin().invocations.get(id);
    assert.ok(
      !events.some(({ kind, failure }) => kind === "paused" || failure?.errorCode === "journal-mismatch"),
    );
  }
});
