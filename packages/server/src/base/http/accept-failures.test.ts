import assert from "node:assert/strict";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { Server } from "node:net";
import { it } from "node:test";

import { listenOptions } from "../../ingress/testing/ingress-harness.ts";
import { HttpServer } from "./http-server.ts";

const LISTENING = "tracing:net.server.listen:asyncStart";

it("a listener that temporarily cannot accept connections reports it once, and keeps running", async () => {
  const found: Server[] = [];
  const find = (message: unknown): void => {
    const server: unknown = Reflect.get(message as object, "server");
    if (server instanceof Server) found.push(server);
  };
  subscribe(LISTENING, find);
  const defects: unknown[] = [];
  const server = await HttpServer.listen({
    ...listenOptions((_req, res) => res.end("served")),
    onInternalError: (error) => defects.push(error),
  });
  unsubscribe(LISTENING, find);
  const [listener] = found;
  assert.ok(listener !== undefined && found.length === 1);
  // Node emits this when there is no file descriptor for a new connection and its spare descriptor did not help.
  const failure = Object.assign(new Error("accept EMFILE"), { code: "EMFILE" });
  const fail = (): boolean => listener.emit("error", failure);
  fail();
  fail();
  assert.deepEqual(defects, [failure]);
  assert.equal(await (await fetch(server.url)).text(), "served");
  fail();
  assert.equal(defects.length, 2, "a new time of need");
  await server.close();
});
