import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { it } from "node:test";

import { TemporaryDirectory, until } from "@holdfast/testkit";
import { lacksMariadb, MariadbServer } from "@holdfast/testkit/mariadb";

import { TestData } from "../../testing/slipway-process.ts";
import { attempt, command, serve, writeShop } from "./testing/backup-harness.ts";

it(
  "a rehearsal lists what a start takes over, without contacting Kubernetes",
  { skip: process.platform !== "linux" },
  async (t) => {
    using directory = new TemporaryDirectory();
    await using original = new TestData();
    await using restored = new TestData();
    const failure = async (data, ...options) =>
      JSON.parse(
        (await attempt("serve", "--rehearse", "--json", "--data", data.directory, ...options)).output,
      ).code;
    await serve(original);
    writeShop(directory.file("shop"), 1);
    await command(original, "deploy", directory.file("shop"));
    await command(original, "backup", directory.file("all.tar"));
    assert.deepEqual(
      [await failure(original), await failure(restored)],
      ["rehearsal_failed", "rehearsal_failed"],
    );
    await command(restored, "restore", directory.file("all.tar"));

    let connections = 0;
    await using cluster = createServer((socket) => {
      connections += 1;
      socket.destroy();
    });
    await once(cluster.listen(0, "127.0.0.1"), "listening");
    const kubeconfig = directory.file("kubeconfig");
    writeFileSync(
      kubeconfig,
      JSON.stringify({
        clusters: [{ name: "eu", cluster: { server: `https://127.0.0.1:${cluster.address().port}` } }],
        users: [{ name: "eu", user: { token: "test" } }],
        contexts: [{ name: "eu", context: { cluster: "eu", user: "eu" } }],
      }),
    );
    const kubernetes = ["--kubernetes", JSON.stringify({ eu: { kubeconfig, namespace: "apps" } })];
    const contents = () =>
      ["slipway.db", "secrets.key", "restored"].map((name) => readFileSync(join(restored.directory, name)));
    const before = contents();
    const key = ["--secrets-key-file", directory.file("key")];
    writeFileSync(key[1], "0".repeat(64));
    assert.equal(await failure(restored, ...key), "secrets_key_unusable");
    writeFileSync(key[1], before[1].toString("hex"));
    assert.match(
      await command(restored, "serve", "--rehearse", ...kubernetes, ...key),
      /shop production #1: ready.*region eu, namespace apps/s,
    );
    assert.deepEqual(
      [connections, contents(), existsSync(join(restored.directory, "edge"))],
      [0, before, false],
    );

    await t.test("with MySQL", { skip: lacksMariadb() ?? false }, async () => {
      await using opened = new AsyncDisposableStack();
      const { path } = opened.use(new TemporaryDirectory());
      const server = opened.adopt(await MariadbServer.start(path), (each) => each.kill());
      const database = ["--database", await server.createDatabase("sesame")];
      await command(restored, "move-rows", "mysql", ...database);
      const report = await command(restored, "serve", "--rehearse", ...database);
      assert.match(report, /shop production #1: ready/);
      assert.doesNotMatch(report, /sesame/);
      await command(restored, "move-rows", "sqlite", ...database);
    });

    const slipway = restored.start("serve", ...kubernetes);
    await until(
      () => connections > 0,
      () => slipway.output,
    );
  },
);
