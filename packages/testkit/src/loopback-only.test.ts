import assert from "node:assert/strict";
import { connect, createServer } from "node:net";
import { test } from "node:test";

import "./loopback-only.ts";

test("a test can connect only to this machine", async (t) => {
  const server = createServer().listen(0, "127.0.0.1");
  t.after(() => server.close());
  await new Promise((resolve) => server.once("listening", resolve));
  const { port } = server.address();

  const outcome = (options) =>
    new Promise((resolve) => {
      const socket = connect({ port, ...options }, () => resolve("connected"));
      socket.on("error", (error) => resolve(error.code));
      t.after(() => socket.destroy());
    });
  const lookup = (_name, { all }, done) =>
    all ? done(null, [{ address: "203.0.113.1", family: 4 }]) : done(null, "203.0.113.1", 4);
  assert.equal(await outcome({ host: "127.0.0.1" }), "connected");
  assert.equal(await outcome({ host: "203.0.113.1" }), "ERR_IP_BLOCKED");
  assert.equal(await outcome({ host: "2001:db8::1" }), "ERR_IP_BLOCKED");
  assert.equal(await outcome({ host: "name.example", lookup }), "ERR_IP_BLOCKED");
});
