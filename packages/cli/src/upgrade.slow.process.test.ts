/**
 * Tests upgrading and downgrading a server. Each `packages/storage/src/fixtures/data-format-N-served` directory was left by
 * a server that was killed with work in flight. That server was the first version to write format N, and its handlers ran in
 * a separate process. Release 0.4 wrote `8-released`, 0.5 wrote `9-released`, and 0.6.0 wrote `10-released`.
 */
import assert from "node:assert/strict";
import { cpSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

import { EngineProcess, holdfast, TemporaryDirectory, until, type Json } from "@holdfast/testkit";

import { addressesOf, commandsWith, served } from "./testing/command-harness.ts";
import { executed, keys, services } from "./testing/work-under-way.ts";

function copyOf(format: number | string, directory: string): void {
  const fixture = `../../storage/src/fixtures/data-format-${format}-served`;
  cpSync(fileURLToPath(new URL(fixture, import.meta.url)), directory, { recursive: true });
}

for (const format of [3, 4, 5, 6, 7, 8, "8-released", 9, "9-released", 10, "10-released", 11]) {
  test(`a server resumes the work in a format ${format} directory without repeating a step`, async () => {
    using data = new TemporaryDirectory();
    copyOf(format, data.path);
    executed.length = 0;
    await using handlers = await served(services);
    await using server = await EngineProcess.start({ data: data.path });
    const { json: run } = commandsWith(() => addressesOf(server));
    // The handlers have a different port than when the directory was created.
    const [deployment] = await run("deployments", "list");
    await run("deployments", "move", deployment.id, handlers.url);
    await run("invocations", "resume", "--status", "backing-off", "--yes");

    const finished = ["remind soon", "ship asleep", "ship half", "charge next", "ship next"];
    await until(
      () => executed.length >= finished.length,
      () => `${executed.join()}\n${server.output}`,
    );
    const again = ["call", "shop/grace/order", '{"order":"done"}', "--idempotency-key", "done"];
    assert.equal(await run(...again), "receipt of done");
    await run("invocations", "reschedule", "reminders", "--status", "scheduled", "--yes");
    await until(async () =>
      (await run("invocations", "count")).items.every(({ status }: Json) => status === "completed"),
    );
    assert.deepEqual(executed.toSorted(), [...finished, "remind in ten years"].toSorted());
    // This step was running when the server was killed.
    const [key, invocationId] = keys.get("half");
    assert.equal(key, `${invocationId}:2`);
  });
}

test("an older server rejects newer data immediately, changes nothing, and explains how to downgrade", async () => {
  using data = new TemporaryDirectory();
  copyOf(5, data.path);
  const store = new DatabaseSync(join(data.path, "checkpoint.db"));
  store.exec("PRAGMA user_version = 1000");
  store.close();
  const contents = (): readonly (readonly [string, Buffer])[] =>
    readdirSync(data.path, { recursive: true, encoding: "utf8" })
      .filter((name) => !/lock|-shm$|-wal$/.test(name) && statSync(join(data.path, name)).isFile())
      .map((name) => [name, readFileSync(join(data.path, name))]);
  const before = contents();
  const { code, stdout, stderr } = await holdfast([
    "serve",
    "--data",
    data.path,
    "--ingress-port=0",
    "--admin-port=0",
  ]);
  assert.deepEqual([code, stdout], [13, ""]);
  assert.match(
    stderr,
    /uses format 1000.*\nHint: +Nothing was changed\. .*or a newer one.*backup taken before the upgrade/,
  );
  assert.deepEqual(contents(), before);
});
