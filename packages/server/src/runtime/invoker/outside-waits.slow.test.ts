import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { createServer as createHttp2Server } from "node:http2";
import { it } from "node:test";

import { fetchHandler, serve, service, toNodeHandler } from "@holdfast/sdk";
import { MemoryLog, MemoryStore } from "@holdfast/storage";
import { until } from "@holdfast/testkit";
import * as restate from "@restatedev/restate-sdk";

import { systemClock } from "../../base/clock.ts";
import { LocalClient } from "../../hosts/embedded/local-client.ts";
import { Engine } from "../engine/engine.ts";
import { registration } from "../processor/testing/partition-harness.ts";

const log = () => {};

it("every transport tells a wait outside ctx from a long step, and a buffered response reports neither", async () => {
  await using opened = new AsyncDisposableStack();
  const started = new Set<string>();
  const end = Promise.withResolvers<void>();
  const hang = (name: string) => (started.add(name), end.promise);
  const handlers = (name: string) => ({
    outside: (_ctx) => hang(`${name}/outside`),
    step: (ctx) => ctx.run("long", () => hang(`${name}/step`)),
  });
  const native = (name: string) => [service(name, { inactivityTimeout: "200ms" }, handlers(name))];
  const listen = async (server) => {
    server.on("connection", (socket) => opened.defer(() => void socket.destroy()));
    await once(server.listen(0, "127.0.0.1"), "listening");
    opened.defer(() => void server.close());
    return `http://127.0.0.1:${server.address().port}`;
  };
  const listenForRequests = (handle) =>
    listen(createServer((request, response) => void toNodeHandler(handle)(request, response)));
  const streamed = fetchHandler(native("buffered"), { log });
  const buffered = async (request: Request) => {
    const response = await streamed(request);
    return new Response(await response.arrayBuffer(), response);
  };
  const services = [
    restate.service({ name: "wire", handlers: handlers("wire"), options: { inactivityTimeout: 200 } }),
  ];
  const served = await serve({ services: native("socket"), port: 0, log });
  opened.defer(() => served.close());
  const urls = {
    buffered: await listenForRequests(buffered),
    fetch: await listenForRequests(fetchHandler(native("fetch"), { log })),
    wire: await listen(createHttp2Server(restate.createEndpointHandler({ services, logger: log }))),
    socket: served.url,
  };
  const parts = { clock: systemClock, log: await MemoryLog.open(), store: await MemoryStore.open() };
  const engine = await Engine.open({ ...parts, onFailed: assert.fail, onWarning() {} });
  opened.defer(() => (end.resolve(), engine.abandon()));
  for (const url of Object.values(urls))
    await engine.propose(registration(engine.deploymentId(), url, await engine.discover(url, {})));
  // The steps start first, so they have been idle for at least as long as the waits that are found.
  for (const handler of ["step", "outside"])
    for (const name of Object.keys(urls)) {
      await new LocalClient(engine).send(service(name, handlers(name))[handler]);
      await until(() => started.has(`${name}/${handler}`));
    }

  let found: string[] = [];
  await until(
    async () => {
      found = (await engine.findOutsideWaits(1_000)).map(
        ({ target }) => `${target.service}/${target.handler}`,
      );
      return found.length >= 3;
    },
    () => found.join(),
    { pauseMs: 100 },
  );
  assert.deepEqual(found, ["fetch/outside", "wire/outside", "socket/outside"]);
});
