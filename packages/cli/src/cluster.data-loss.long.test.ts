/** Tests what a running leader does when an operator removes data from its shared log. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { after, before, describe, it } from "node:test";

import { object } from "@holdfast/sdk";
import { EngineProcess, TemporaryDirectory, until } from "@holdfast/testkit";

import { openEntries } from "../../server/src/hosts/standalone/testing/shared-logs.ts";
import { addressesOf, commandsWith, served } from "./testing/command-harness.ts";
import { LOG_BACKENDS, type LogBackend } from "./testing/log-backends.ts";

const counter = object("counter", {
  add: async (ctx) => {
    const total = ((await ctx.state.get<number>("total")) ?? 0) + 1;
    ctx.state.set("total", total);
    return total;
  },
});

async function add({ ingressUrl }: EngineProcess): Promise<unknown> {
  return (await fetch(`${ingressUrl}/counter/a/add`, { method: "POST" })).json();
}

for (const { name, skip, start: startBackend } of LOG_BACKENDS)
  describe(`with a shared log in ${name}`, { skip, concurrency: 3 }, () => {
    const opened = new AsyncDisposableStack();
    const folder = opened.use(new TemporaryDirectory());
    let backend: LogBackend;
    let handlers;
    before(async () => {
      backend = await startBackend(opened);
      handlers = opened.use(await served([counter]));
    });
    after(() => opened.disposeAsync());

    const start = async (log: string, directory: string) =>
      opened.use(
        await EngineProcess.start({
          data: folder.file(`${log}-${directory}`),
          settings: { "log.url": backend.url(log) },
        }),
      );
    const startUsed = async (log: string) => {
      const server = await start(log, "first");
      await server.register(handlers.url);
      assert.equal(await add(server), 1);
      return server;
    };
    const backUp = (server: EngineProcess, log: string) =>
      commandsWith(() => addressesOf(server)).text("backup", folder.file(`${log}.tar`));
    /** Follows "Restore a cluster" in docs/operations/backup.md. */
    const restore = async (log: string) => {
      const { text } = commandsWith();
      await text("restore", folder.file(`${log}.tar`), folder.file(`${log}-restored`));
      await text("log", "copy", folder.file(`${log}-restored`), backend.url(`${log}_new`));
      return start(`${log}_new`, "empty");
    };

    const damages = {
      oldest: (log) => backend.removeEntries(log, "oldest"),
      one: (log) => backend.removeEntries(log, "one"),
      files: (log) => backend.removeFiles(log),
      // A database rejects the next entry if the newest one is missing, but a purged stream accepts it.
      ...(name === "NATS JetStream" && { purged: (log) => backend.removeEntries(log, "all") }),
    };
    for (const [log, damage] of Object.entries(damages))
      it(`the leader repairs a log that has lost data (${log})`, async () => {
        const leader = await startUsed(log);
        await damage(log);
        assert.equal(await add(leader), 2);
        await until(() => leader.output.includes("The shared log was repaired"), "the repair");
        await commandsWith(() => addressesOf(leader)).text("health");
        assert.equal(await add(leader), 3);
        await leader.kill();
        const other = await start(log, "empty");
        assert.equal(await add(other), 4);
        assert.equal(await add(await start(log, "first")), 5);
        const keyOf = (directory) => readFileSync(folder.file(`${log}-${directory}/identity.pem`), "utf8");
        assert.equal(keyOf("empty"), keyOf("first"));
      });

    it("a leader repairs its log before it stops", async () => {
      const leader = await startUsed("stopped");
      await backend.removeEntries("stopped", "oldest");
      await leader.stop();
      assert.equal(await add(await start("stopped", "empty")), 2);
    });

    if (name === "PostgreSQL")
      it("a leader that stops before it can repair its log recovers from its data directory", async (t) => {
        const readOnlyBucket = createServer((request, response) => {
          request.resume();
          if (request.method === "GET") response.end("<ListBucketResult></ListBucketResult>");
          else response.writeHead(403).end();
        }).listen(0, "127.0.0.1");
        t.after(() => readOnlyBucket.close());
        await once(readOnlyBucket, "listening");
        const leader = opened.use(
          await EngineProcess.start({
            data: folder.file("unrepaired-first"),
            settings: {
              "log.url": backend.url("unrepaired"),
              "cluster.checkpoints": "s3://bucket/checkpoints",
              "backup.endpoint": `http://127.0.0.1:${readOnlyBucket.address().port}`,
            },
            environment: { AWS_ACCESS_KEY_ID: "test", AWS_SECRET_ACCESS_KEY: "test" },
          }),
        );
        await leader.register(handlers.url);
        assert.equal(await add(leader), 1);
        await backend.removeEntries("unrepaired", "one");
        await leader.stop();
        assert.match(leader.output, /has saved the state/);
        const restarted = await start("unrepaired", "first");
        assert.equal(await add(restarted), 2);
        await restarted.stop();
        assert.equal(await add(await start("unrepaired", "empty")), 3);
      });

    it("a leader that cannot repair its log reports a problem, and its backup has all work", async () => {
      const leader = await startUsed("taken");
      // Another server stores a new secret before the leader notices the loss.
      const entries = opened.adopt(await openEntries(backend.url("taken")), (each) => each.close());
      await until(async () => {
        await backend.removeFiles("taken");
        return (await entries.agree("secret of the servers", Uint8Array.of(1))).length === 1;
      });
      await until(() => leader.output.includes("could not be repaired"), "the failed repair");
      const { code, stdout } = await commandsWith(() => addressesOf(leader)).run("health", "--json");
      const [problem] = JSON.parse(stdout).problems;
      assert.deepEqual([code, problem.code], [1, "shared-log-incomplete"]);
      assert.match(problem.message, /holdfast backup/);
      assert.equal(await add(leader), 2);
      await backUp(leader, "taken");
      await leader.kill();
      assert.equal(await add(await restore("taken")), 3);
    });

    if (name !== "NATS JetStream")
      it("the leader stops if the newest entry is missing, and says to restore a backup", async () => {
        const leader = await startUsed("emptied");
        await backUp(leader, "emptied");
        await backend.removeEntries("emptied", "all");
        await leader.exited;
        await until(() => /restore the log's backend, or restore a Holdfast backup/.test(leader.output));
        await assert.rejects(start("emptied", "empty"), ({ output }) =>
          /is now empty.*restore a Holdfast backup/.test(output),
        );
        assert.equal(await add(await restore("emptied")), 2);
      });
  });
