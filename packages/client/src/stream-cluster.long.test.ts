/** Tests streams and events through the followers of a shared log, and over TLS. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { get } from "node:https";
import { join } from "node:path";
import { it } from "node:test";

import { serve } from "@holdfast/sdk";
import { loadConfig, startServer } from "@holdfast/server";
import {
  BUSY_MACHINE_SETTINGS,
  makeCertificate,
  postgresPrograms,
  PostgresServer,
  temporaryDirectory,
  until,
} from "@holdfast/testkit";

import { connect } from "./index.ts";
import { paid, take, writer } from "./testing/stream-server.ts";

function start(data, settings) {
  const config = loadConfig({
    arguments: { data, "ingress.port": 0, "admin.port": 0, ...BUSY_MACHINE_SETTINGS, ...settings },
  });
  return startServer({ config, onLog: () => {} });
}

const skip = postgresPrograms() === undefined && "PostgreSQL is not installed";

it("reads through a follower across two failovers, with one token", { skip }, async (t) => {
  await using opened = new AsyncDisposableStack();
  const postgres = opened.adopt(await PostgresServer.start(), (part) => part.stop());
  const endpoint = opened.adopt(await serve({ services: [writer], port: 0 }), (part) => part.close());
  const directory = temporaryDirectory(t);
  const member = async (name) => {
    const settings = { "log.url": postgres.url(), "cluster.name": name, "cluster.host": "127.0.0.1" };
    const server = opened.adopt(await start(join(directory, name), settings), (part) => part.close());
    await until(() => server.cluster.leader !== undefined, "a leader");
    return server;
  };
  const [first, ...others] = [await member("a"), await member("b"), await member("c")];
  const urls = others.map(({ ingressUrl }) => ingressUrl);
  const client = connect({ url: urls, adminUrl: first.adminUrl });
  await client.admin.deployments.register({ url: endpoint.url });
  const waiter = await client.send(writer.wait, "o");
  const token = await client.streamToken("out", { scope: "acme" });
  const stop = new AbortController();
  opened.defer(() => stop.abort());
  const readers = [urls, urls.toReversed()].map((url) =>
    connect({ url }).stream("out", { scope: "acme", token, signal: stop.signal }),
  );
  const writeAndRead = async (item) => {
    const reading = readers.map((events) => take(events, 2));
    await client.call(
      writer.write,
      { name: "out", items: [item] },
      { scope: "acme", idempotencyKey: `${item}` },
    );
    for (const events of await Promise.all(reading)) assert.deepEqual(events, [item, "<succeeded>"]);
  };
  assert.ok(first.cluster.isLeading);
  await writeAndRead(1);
  await assert.rejects(take(client.stream("out", { after: "abc-1" })), { code: "stream-trimmed" });
  await first.close();
  await writeAndRead(2);
  await (await until(() => others.find(({ cluster }) => cluster.isLeading), "the next leader")).close();
  await writeAndRead(3);
  await client.emit(paid, { order: "o" }, { id: "1" });
  assert.deepEqual(await waiter.attach(), { order: "o" });
});

it("serves a stream over TLS, and completes the response at shutdown", async (t) => {
  const directory = temporaryDirectory(t);
  const { cert, key } = makeCertificate({ names: ["127.0.0.1"] });
  writeFileSync(join(directory, "tls.pem"), cert + key);
  await using opened = new AsyncDisposableStack();
  const settings = { "ingress.tls.certFile": join(directory, "tls.pem") };
  const server = opened.adopt(await start(join(directory, "data"), settings), (part) => part.close());
  const [response] = await once(
    get(`${server.ingressUrl}/restate/streams/out?from=now`, { ca: cert }),
    "response",
  );
  // This rejects if the server breaks the connection, as it does when its grace period ends.
  const body = response.toArray();
  await server.close();
  assert.equal((await body).join(""), "retry: 1000\nid: 0-0\n\n");
});
