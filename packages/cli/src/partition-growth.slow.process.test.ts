/** Grows the directories of `upgrade.slow.process.test.ts`, which a server of each released format left with work in flight. */
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

import { TemporaryDirectory, until } from "@holdfast/testkit";

import { servePartitions } from "../../server/src/hosts/standalone/testing/partitions.ts";
import { commandsWith } from "./testing/command-harness.ts";
import { executed, keys, services } from "./testing/work-under-way.ts";

for (const format of [3, 4, 5, 6, 7, 8, "8-released", 9, "9-released", 10, "10-released", 11])
  test(`a format ${format} directory grows to four partitions, which finish its work without repeating a step`, async (t) => {
    const data = new TemporaryDirectory();
    const fixture = `../../storage/src/fixtures/data-format-${format}-served`;
    cpSync(fileURLToPath(new URL(fixture, import.meta.url)), data.path, { recursive: true });
    executed.length = 0;
    let addresses = {};
    const { json: run } = commandsWith(() => addresses);
    const grown = await run("partitions", "grow", "4", "--data", data.path);
    assert.deepEqual(grown, { directory: data.path, previous: 1, count: 4 });
    const { servers, handlers, adminUrl, ingressUrls } = await servePartitions(t, services, {
      data: data.path,
    });
    t.after(() => data[Symbol.dispose]());
    addresses = { HOLDFAST_INGRESS_URL: ingressUrls[0], HOLDFAST_ADMIN_URL: adminUrl };
    const rowsIn = ({ engine }) => [...engine.tables.invocations.all()].map(([, row]) => row);
    assert.ok(servers.filter((server) => rowsIn(server).length > 0).length > 1);
    // The handlers have a different port than when the directory was created.
    const [[id, { manifest, headers }]] = servers[0].engine.tables.deployments.all();
    await servers[0].engine.propose({ kind: "update-deployment", id, url: handlers.url, manifest, headers });
    for (const row of servers.flatMap(rowsIn)) {
      if (row.status === "backing-off") await run("invocations", "resume", row.id).catch(() => undefined);
      if (row.status === "scheduled" && row.scheduledAt > Date.now())
        await run("invocations", "reschedule", row.id);
    }
    await until(
      () => servers.flatMap(rowsIn).every(({ status }) => status === "completed"),
      () => executed.join(),
    );
    const again = ["call", "shop/grace/order", '{"order":"done"}', "--idempotency-key", "done"];
    assert.equal(await run(...again), "receipt of done");
    const finished = [
      "charge next",
      "remind in ten years",
      "remind soon",
      "ship asleep",
      "ship half",
      "ship next",
    ];
    assert.deepEqual(executed.toSorted(), finished);
    // This step was running when the server was killed.
    const [key, invocationId] = keys.get("half");
    assert.equal(key, `${invocationId}:2`);
  });
