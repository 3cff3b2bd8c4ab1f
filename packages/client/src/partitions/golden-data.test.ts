/**
 * `packages/storage/src/fixtures/data-format-8-partitions` has two partitions with calls between them in flight. Partition 0 was
 * copied while it was running, and partition 1 was stopped. Every later version must resume that work.
 *
 * `UPDATE=1` creates the fixture if it is missing. The committed fixture is authoritative.
 */
import assert from "node:assert/strict";
import { cpSync, existsSync } from "node:fs";
import { it } from "node:test";
import { fileURLToPath } from "node:url";

import { workflow } from "@holdfast/sdk";
import { IS_UPDATING, TemporaryDirectory, until } from "@holdfast/testkit";
import { z } from "zod";

import { createData } from "../../../server/src/hosts/standalone/testing/partitions.ts";
import { connectPartitions } from "../testing/partitions.ts";

const FIXTURE = fileURLToPath(
  new URL("../../../storage/src/fixtures/data-format-8-partitions", import.meta.url),
);
const executed: string[] = [];

// Do not change these handlers. Their commands are recorded in the fixture.
const approval = workflow(
  "approval",
  { inactivityTimeout: 0, promises: { decision: z.string() } },
  async (ctx, name: string) => {
    await ctx.run("ask", () => void executed.push(`ask ${name}`));
    return await ctx.promise("decision");
  },
);
const order = workflow("order", { inactivityTimeout: 0 }, async (ctx, { name, approver }) => {
  await ctx.run("charge", () => void executed.push(`charge ${name}`));
  const decision = await ctx.call(approval, approver, name);
  await ctx.run("ship", () => void executed.push(`ship ${name}`));
  return decision;
});
const services = [approval, order];

if (IS_UPDATING && !existsSync(FIXTURE))
  it("creates the fixture", async (t) => {
    const data = new TemporaryDirectory();
    createData(data.path, 2);
    const settings = { data: data.path, "log.segmentBytes": 16 * 1024, "identity.sign": "off" };
    const { clients, servers, handlers, stop, keyIn } = await connectPartitions(t, services, settings);
    t.after(() => data[Symbol.dispose]());
    await clients[0].admin.deployments.register({ url: handlers.url });
    const suspended = () =>
      servers
        .flatMap((server) => [...(server?.engine.tables.invocations.all() ?? [])])
        .filter(([, { status }]) => status === "suspended").length;
    const start = (name: string) =>
      clients[0].send(order, keyIn(0, name), { name, approver: keyIn(1, name) });
    await start("delivered");
    await until(() => suspended() === 2);
    await stop(1);
    await start("in-outbox");
    await until(() => suspended() === 2);
    await new Promise((resolve, reject) => servers[0].engine.whenDurable(resolve, reject));
    cpSync(data.path, FIXTURE, {
      recursive: true,
      filter: (path) => !/lock\.\w+$|-shm$|\.spare$/.test(path),
    });
  });

it("resumes calls between the partitions of a format 8 directory without repeating a step", async (t) => {
  const data = new TemporaryDirectory();
  cpSync(FIXTURE, data.path, { recursive: true });
  executed.length = 0;
  const { clients, servers, handlers, keyIn } = await connectPartitions(t, services, { data: data.path });
  t.after(() => data[Symbol.dispose]());
  // The handlers have a different port than when the directory was created.
  const [[id]] = servers[0].engine.tables.deployments.all();
  await clients[0].admin.deployments.move(id, handlers.url);
  for (const name of ["delivered", "in-outbox"]) {
    await clients[0].promise(approval, keyIn(1, name), "decision").resolve(`approved ${name}`);
    assert.equal(await clients[1].workflow(order, keyIn(0, name)).attach(), `approved ${name}`);
  }
  assert.deepEqual(executed.toSorted(), ["ask in-outbox", "ship delivered", "ship in-outbox"]);
});
