import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, get } from "node:http";
import { connect } from "node:net";
import { describe, it } from "node:test";

import { needsLinux } from "@holdfast/testkit";

import { systemClock } from "../base/clock.ts";
import { acceptPeerLink, dialPeerLink } from "./link-handshake.ts";
import { LocalSocketServer, localSocketPath, PEER_AUTH_HEADER } from "./local-socket.ts";
import { MISDIRECTED_STATUS, PeerClient } from "./peer-link.ts";

const SECRET = Buffer.alloc(32, 7);
const protocol = "test/1";

/** Serves links that echo their bytes. */
async function listen(t, isLeading = true) {
  const upgrades = [];
  const server = await LocalSocketServer.listen(SECRET, (upgrade, socket) => {
    upgrades.push(upgrade);
    if (acceptPeerLink(upgrade, socket, { protocol, partition: 1, isLeading })) socket.pipe(socket);
  });
  t.after(() => server.close());
  return { server, upgrades };
}

/** Resolves with the socket, or with the status of the failure. The node has no port, so only its socket can respond. */
function dial(t, socketName, secret = SECRET) {
  const client = new PeerClient(secret);
  t.after(() => client.close());
  const node = { name: "partition-1", host: "127.0.0.1", port: -1, socketName };
  return new Promise((resolve) => {
    const [onOpen, onFailed] = [(socket) => resolve({ socket }), (status) => resolve({ status })];
    dialPeerLink({ client, clock: systemClock, node, protocol, partition: 1, onOpen, onFailed });
  });
}

describe("a link over a local socket", { skip: needsLinux("abstract sockets") }, () => {
  it("carries bytes in both directions", async (t) => {
    const { server } = await listen(t);
    const { socket } = await dial(t, server.name);
    socket.write("hello");
    assert.equal(String((await once(socket, "data"))[0]), "hello");
  });

  it("is rejected by a process that does not lead", async (t) => {
    const { server } = await listen(t, false);
    assert.deepEqual(await dial(t, server.name), { status: MISDIRECTED_STATUS });
  });

  it("is not opened for a client without the secret", async (t) => {
    const { server, upgrades } = await listen(t);
    assert.deepEqual(await dial(t, server.name, Buffer.alloc(32, 8)), { status: undefined });
    for (const headers of [{}, { connection: "upgrade", upgrade: protocol }])
      await once(get({ socketPath: localSocketPath(server.name), agent: false, headers }), "error");
    assert.deepEqual(upgrades, []);
  });

  it("is not opened to a program that has taken the name of a dead process", async (t) => {
    const { server: dead } = await listen(t);
    await dead.close();
    assert.deepEqual(await dial(t, dead.name), { status: undefined });

    let proof;
    const other = createServer().on("upgrade", ({ headers }, socket) => {
      proof = headers[PEER_AUTH_HEADER];
      socket.end(
        `HTTP/1.1 101 OK\r\nconnection: upgrade\r\nupgrade: ${protocol}\r\n${PEER_AUTH_HEADER}: ${proof}\r\n\r\n`,
      );
    });
    t.after(() => other.close());
    await once(other.listen(localSocketPath(dead.name)), "listening");
    assert.deepEqual(await dial(t, dead.name), { status: undefined });

    // The proof that the program has received is not valid for the next process.
    const { server: next, upgrades } = await listen(t);
    const headers = { connection: "upgrade", upgrade: protocol, [PEER_AUTH_HEADER]: proof };
    await once(get({ socketPath: localSocketPath(next.name), agent: false, headers }), "error");
    assert.deepEqual(upgrades, []);
  });

  it("is closed with its server, as is a connection that has sent nothing", async (t) => {
    const { server } = await listen(t);
    const silent = connect(localSocketPath(server.name)).on("error", () => {});
    await once(silent, "connect");
    const { socket } = await dial(t, server.name);
    await Promise.all([server.close(), once(socket.resume(), "close"), once(silent.resume(), "close")]);
  });
});
