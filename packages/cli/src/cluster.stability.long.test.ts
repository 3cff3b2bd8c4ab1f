/** Tests that a copy of the log, a pause and a slow large entry leave a healthy leader alone. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { pipeline } from "node:stream/promises";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { object } from "@holdfast/sdk";
import { EngineProcess, TemporaryDirectory, until } from "@holdfast/testkit";

import { openEntries } from "../../server/src/hosts/standalone/testing/shared-logs.ts";
import { served } from "./testing/command-harness.ts";
import { LOG_BACKENDS, type LogBackend } from "./testing/log-backends.ts";

const BYTES_PER_MS = 2_000;
const counter = object("counter", {
  add: async (ctx) => {
    const total = ((await ctx.state.get<number>("total")) ?? 0) + 1;
    ctx.state.set("total", total);
    return total;
  },
  fill: async (ctx) => (await ctx.run("fill", () => "x".repeat(7_000_000))).length,
});

async function call({ ingressUrl }: EngineProcess, handler: string): Promise<unknown> {
  return (await fetch(`${ingressUrl}/counter/a/${handler}`, { method: "POST" })).json();
}

async function clusterOf({ adminUrl }: EngineProcess) {
  return (await fetch(`${adminUrl}/cluster`)).json();
}

/** Relays to the first host of `url`. Uploads are slow, and wait for `resumed`. */
async function slowLink(url: string) {
  const [hosts, port] = /127\.0\.0\.1:(\d+)[^/]*/.exec(url);
  const throttle = async function* (chunks) {
    for await (const chunk of chunks) {
      await link.resumed;
      await sleep(chunk.length / BYTES_PER_MS);
      yield chunk;
    }
  };
  const server = createServer({ noDelay: true }, (client) => {
    const backend = connect({ port: Number(port), host: "127.0.0.1", noDelay: true });
    Promise.all([pipeline(client, throttle, backend), pipeline(backend, client)]).catch(() => {});
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const link = {
    url: url.replace(hosts, `127.0.0.1:${server.address().port}`),
    resumed: Promise.resolve(),
    [Symbol.dispose]: () => void server.close(),
  };
  return link;
}

for (const { name, skip, start: startBackend } of LOG_BACKENDS)
  describe(`with a shared log in ${name}`, { skip }, () => {
    const opened = new AsyncDisposableStack();
    const folder = opened.use(new TemporaryDirectory());
    let backend: LogBackend;
    let link;
    let leader: EngineProcess;
    const start = async (directory: string, url: string) =>
      opened.use(
        await EngineProcess.start({
          data: folder.file(directory),
          settings: { "log.url": url, "cluster.takeOverAfter": "2s" },
          detectsSlowLog: true,
        }),
      );
    before(async () => {
      backend = await startBackend(opened);
      link = opened.use(await slowLink(backend.url("live")));
      const handlers = opened.use(await served([counter]));
      leader = await start("leader", link.url);
      await leader.register(handlers.url);
    });
    after(() => opened.disposeAsync());

    it(
      "a server on a copy neither forwards to the live leader nor fences it",
      { timeout: 120_000 },
      async () => {
        const open = async (log) => opened.adopt(await openEntries(backend.url(log)), (each) => each.close());
        const [from, to] = [await open("live"), await open("staging")];
        for (const key of ["secret of the servers", "identity.pem"])
          await to.agree(key, await from.recall(key));
        const { last } = await from.range();
        for (let next = 1; next <= last;)
          for (const { bytes } of await from.read(next)) await to.put(next++, bytes);
        const copy = await start("copy", backend.url("staging"));
        assert.deepEqual([await call(copy, "add"), await call(leader, "add")], [1, 1]);
        await copy.stop();
      },
    );

    it("a pause and a slow large entry do not change the leader", { timeout: 120_000 }, async () => {
      await start("follower", link.url);
      await until(async () => (await clusterOf(leader)).servers?.length === 2);
      const { epoch } = await clusterOf(leader);
      await (link.resumed = sleep(5_000));
      await until(async () => typeof (await call(leader, "add")) === "number");
      assert.equal(await call(leader, "fill"), 7_000_000);
      await until(async () => typeof (await call(leader, "add")) === "number");
      assert.equal((await clusterOf(leader)).epoch, epoch);
    });
  });
