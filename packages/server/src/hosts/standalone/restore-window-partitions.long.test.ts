import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";

import { object, transaction } from "@holdfast/sdk";
import { restoreBackup } from "@holdfast/storage/backup";
import { TemporaryDirectory, until } from "@holdfast/testkit";

import { servePartitions } from "./testing/partitions.ts";

test("a caller and its callees in two partitions reuse their lost commits", async (t) => {
  const db = new DatabaseSync(":memory:");
  const [waiting, backedUp] = [Promise.withResolvers(), Promise.withResolvers()];
  const [returned, stepKeys] = [[], new Set()];
  let commits = 0;
  const book = async (ctx) => {
    await ctx.run("charge", ({ idempotencyKey }) => void stepKeys.add(idempotencyKey));
    return await transaction(ctx, db, "book", () => ++commits);
  };
  const account = object("account", {
    book,
    async pay(ctx, keys) {
      await ctx.run("wait", () => (waiting.resolve(), backedUp.promise));
      const numbers = [
        await book(ctx),
        ...(await Promise.all(keys.map((key) => ctx.call(account.book, key)))),
      ];
      await ctx.run("report", () => void returned.push(numbers));
    },
  });
  const settings = { "backup.restoreWindow": "8d", "partitions.count": 2 };
  const original = await servePartitions(t, [account], settings);
  await fetch(`${original.ingressUrls[0]}/account/${original.keyIn(0, "payer")}/pay/send`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify([0, 1].map((partition) => original.keyIn(partition))),
  });
  await waiting.promise;
  const backup = await (await fetch(`${original.adminUrl}/backup`)).blob();
  backedUp.resolve();
  await until(() => returned.length === 1);
  for (const partition of [0, 1]) await original.stop(partition);

  const folder = new TemporaryDirectory();
  const data = folder.file("data");
  await restoreBackup(backup.stream(), data, { activate: true });
  await servePartitions(t, [], { ...settings, data });
  t.after(() => folder[Symbol.dispose]());
  await until(() => returned.length === 2);
  assert.deepEqual([returned[1], commits, stepKeys.size], [returned[0], 3, 3]);
});
