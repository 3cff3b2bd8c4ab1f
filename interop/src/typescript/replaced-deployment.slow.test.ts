/** Tests that every transport reports a failed connection as such, so that the call can start on another deployment. */
import assert from "node:assert/strict";
import { it } from "node:test";

import { serve, service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";
import * as restate from "@restatedev/restate-sdk";

import {
  overRequests,
  overSocket,
  SessionWorld,
  type HandlerConnection,
} from "../../../packages/server/src/runtime/invoker/testing/session-harness.ts";
import { serveOverHttp1, serveOverHttp2 } from "./restate-endpoint.ts";

const holdfast = (version: string) => service("app", { version: () => Promise.resolve(version) });
const theirs = (version: string) => ({
  services: [restate.service({ name: "app", handlers: { version: () => Promise.resolve(version) } })],
});

const TRANSPORTS: Readonly<Record<string, () => Promise<HandlerConnection>>> = {
  serve: () => overSocket([holdfast("v1")]),
  "fetchHandler over HTTP/1.1": () => overRequests("1.1")([holdfast("v1")]),
  "fetchHandler over HTTP/2": () => overRequests("2")([holdfast("v1")]),
  "Restate over HTTP/1.1": () => serveOverHttp1(theirs("v1")),
  "Restate over HTTP/2": () => serveOverHttp2(theirs("v1")),
};

for (const [name, start] of Object.entries(TRANSPORTS)) {
  it(`a call that could not connect starts on the replacement: ${name}`, async (t) => {
    const replacement = await serveOverHttp2(theirs("v2"));
    const old = await start();
    const world = await SessionWorld.open({ ...old, close: () => replacement.close() });
    t.after(() => world.close());
    await old.close?.();
    const { invocationId: id, attach } = await world.client.send(holdfast("").version);
    await until(() => world.row(id).lastFailure?.code === "deployment-unavailable", "a failed connection");
    await world.register(replacement.url);
    await until(() => world.row(id).status === "completed", "the result");
    assert.equal(await attach(), "v2");
    assert.equal(world.row(id).restateVersion, world.engine.tables.settings.restateVersionMax);
  });
}

it("a call stays pinned if its process shut down after the handler had started", async (t) => {
  const started = Promise.withResolvers<void>();
  const app = service("app", { version: () => new Promise<string>(() => started.resolve()) });
  const replacement = await serveOverHttp2(theirs("v2"));
  const old = await serve({ services: [app], port: 0, drainTimeout: "1ms" });
  const world = await SessionWorld.open({ url: old.url, close: () => replacement.close() });
  t.after(() => world.close());
  const { invocationId: id } = await world.client.send(app.version);
  await started.promise;
  const { deployment } = world.row(id);
  await world.register(replacement.url);
  await old.close();
  await until(() => world.row(id).attempt > 1, "the next attempt");
  assert.equal(world.row(id).deployment, deployment);
});
