import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { test } from "node:test";

import { until } from "@holdfast/testkit";
import * as driver from "@nats-io/transport-node";

import { NatsClient } from "./connection.ts";
import { parseNatsUrl } from "./server-address.ts";

/** Starts a server that sends only `greeting`. */
async function listen(t, greeting = "") {
  const sockets = [];
  const server = createServer((socket) => {
    sockets.push(socket.on("error", () => {}).resume());
    socket.write(greeting);
  }).listen(0, "127.0.0.1");
  t.after(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  await once(server, "listening");
  const { port } = server.address();
  return { port, sockets, address: parseNatsUrl(`nats://127.0.0.1:${port}`) };
}

test("a login check closes its connection to a frozen server", async (t) => {
  const { address, sockets } = await listen(t);
  await assert.rejects(NatsClient.tryLogin(driver, address), { name: "TimeoutError" });
  await until(() => sockets.length === 1 && sockets[0].destroyed);
});

test("a login check leaves the connections of a password function open", async (t) => {
  const [{ address }, secrets] = [await listen(t, 'INFO {"version":"2.15.3"}\r\n'), await listen(t)];
  let socket;
  const authenticator = () => {
    socket = connect(secrets.port, "127.0.0.1").on("error", () => {});
    return { auth_token: "token" };
  };
  const connection = { ...address.connection, authenticator };
  await assert.rejects(NatsClient.tryLogin(driver, { ...address, connection }));
  assert.equal(socket.destroyed, false);
  socket.destroy();
});
