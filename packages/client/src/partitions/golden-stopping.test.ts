/**
 * `packages/storage/src/fixtures/data-format-N-partitions` has two partitions with work that is stopping or can be stopped: a
 * cancelled caller that waits for the cleanup of its remote callee, deadlines, a failure handler, replaceable calls, and a
 * `cancelOn` event in an outbox. Partition 0 was copied while it was running, and partition 1 was stopped.
 *
 * Release 0.6.0 wrote the directory of format 10. `UPDATE=1` creates the last fixture in `FORMATS` if it is missing. The
 * committed fixtures are authoritative.
 */
import assert from "node:assert/strict";
import { cpSync, existsSync } from "node:fs";
import { it } from "node:test";
import { fileURLToPath } from "node:url";

import { event, handler, object, service, workflow } from "@holdfast/sdk";
import { IS_UPDATING, TemporaryDirectory, until } from "@holdfast/testkit";

import { createData } from "../../../server/src/hosts/standalone/testing/partitions.ts";
import { connectPartitions } from "../testing/partitions.ts";

const FORMATS = [9, 10, 11];
const fixture = (format: number) =>
  fileURLToPath(new URL(`../../../storage/src/fixtures/data-format-${format}-partitions`, import.meta.url));
const CENTURY = "36500d";
const executed: string[] = [];
const note = (ctx, name: string) => ctx.run(name, () => void executed.push(name));

// Do not change these handlers. Their commands are recorded in the fixtures.
const STRICT = { inactivityTimeout: 0, cancellation: "strict" } as const;
const removed = event<string>("removed", { key: (key) => key });
const drained = event<string>("drained", { key: (key) => key });
const desk = service("desk", {
  alert: async (ctx) => await note(ctx, "alert"),
  remove: async (ctx, key: string) => ctx.emit(removed, key),
});
const region = workflow("region", STRICT, async (ctx) => {
  try {
    await ctx.race([ctx.sleep(CENTURY), ctx.sleep("1ms")]);
    await note(ctx, "deploy");
    await ctx.sleep(CENTURY);
  } finally {
    await ctx.cleanup(async (cleanup) => {
      await note(cleanup, "drain");
      await cleanup.waitFor(drained, "all");
      await note(cleanup, "release");
    });
  }
});
const rollout = workflow(
  "rollout",
  { ...STRICT, timeout: "20s", onFailure: desk.alert },
  async (ctx, key: string) => {
    await ctx.run("reserve", () => void executed.push("reserve"), { undo: () => void executed.push("undo") });
    await ctx.call(region, key, undefined, { timeout: "20s" });
  },
);
const posts = object("posts", {
  publish: handler({ cancelOn: removed }, async (ctx, text: string) => await note(ctx, text)),
});
const services = [desk, region, rollout, posts];

function inFlight(servers) {
  const rows = servers.flatMap((server) => [...(server?.engine.tables.invocations.all() ?? [])]);
  return rows.map(([, row]) => row).filter(({ status }) => status !== "completed");
}

if (IS_UPDATING && !existsSync(fixture(FORMATS.at(-1))))
  it("creates the fixture", async (t) => {
    const data = new TemporaryDirectory();
    createData(data.path, 2);
    const settings = { data: data.path, "log.segmentBytes": 16 * 1024, "identity.sign": "off" };
    const {
      clients: [client],
      servers,
      handlers,
      stop,
      keyIn,
    } = await connectPartitions(t, services, settings);
    t.after(() => data[Symbol.dispose]());
    await client.admin.deployments.register({ url: handlers.url });
    const suspendedAfter = (step: string) =>
      until(() => executed.includes(step) && inFlight(servers).every(({ status }) => status === "suspended"));
    const { invocationId } = await client.send(rollout, keyIn(0, "rollout"), keyIn(1, "region"));
    await suspendedAfter("deploy");
    await client.admin.invocations.cancel(invocationId);
    await suspendedAfter("drain");
    for (const name of ["in-outbox", "removed", "replaced"])
      await client.send(posts.publish, keyIn(1, name), name, { delay: CENTURY, singleton: "replace" });
    await stop(1);
    await assert.rejects(client.emit(removed, keyIn(1, "in-outbox")), { code: "outcome-unknown" });
    cpSync(data.path, fixture(FORMATS.at(-1)), {
      recursive: true,
      filter: (path) => !/lock\.[\w-]+$|-shm$|\.spare$/.test(path),
    });
  });

for (const format of FORMATS)
  it(`finishes stopping the work in the partitions of a format ${format} directory`, async (t) => {
    const data = new TemporaryDirectory();
    cpSync(fixture(format), data.path, { recursive: true });
    executed.length = 0;
    const {
      clients: [client],
      servers,
      handlers,
      keyIn,
    } = await connectPartitions(t, services, { data: data.path });
    t.after(() => data[Symbol.dispose]());
    // The handlers have a different port than when the directory was created.
    const [[id]] = servers[0].engine.tables.deployments.all();
    await client.admin.deployments.move(id, handlers.url);
    await client.emit(removed, keyIn(1, "removed"));
    await client.call(posts.publish, keyIn(1, "replaced"), "corrected", { singleton: "replace" });
    await client.emit(drained, "all");
    await until(
      () => executed.includes("alert") && inFlight(servers).length === 0,
      () => executed.join(),
    );
    assert.deepEqual(executed, ["corrected", "release", "undo", "alert"]);
  });
