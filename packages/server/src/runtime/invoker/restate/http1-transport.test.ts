/** Tests HTTP/1.1 exchanges with servers that close the connection too early or too late. */

import assert from "node:assert/strict";
import { createServer, type Socket } from "node:net";
import { describe, it, type TestContext } from "node:test";

import { needsPosix, until } from "@holdfast/testkit";

import { listen } from "../../../base/http/testing/loopback.ts";
import { anyAddress, settle } from "../testing/session-harness.ts";
import { Http1Transport } from "./http1-transport.ts";
import { ManualClock } from "./testing/manual-clock.ts";
import { openExchange } from "./testing/recorded-exchange.ts";

const CONNECT_TIMEOUT_MS = 10_000;
/** Returns a transport to a server that passes each connection to `welcome`. */
async function reach(t: TestContext, welcome: (socket: Socket) => void, scheme = "http:") {
  const { url, close } = await listen(createServer(welcome));
  const clock = new ManualClock();
  const transport = new Http1Transport({
    clock,
    base: new URL(url.replace("http:", scheme)),
    addresses: anyAddress(),
  });
  t.after(() => (transport.close(), close()));
  return { clock, transport };
}

describe("over HTTP/1.1", () => {
  it("a response is read to the end even if its connection closed while reading was paused", async (t) => {
    let isClosed = false;
    const { transport } = await reach(t, (socket) => {
      socket.resume();
      socket.on("close", () => {
        isClosed = true;
      });
      socket.end("HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: 10\r\n\r\nlast words");
    });
    const { events, exchange } = openExchange(transport, { bytes: 10, onHead: (it) => it.pause() });
    await until(() => isClosed && events.length > 0, "the end of the connection");
    await settle();
    assert.deepEqual(events, ["head 200"]);
    exchange.resume();
    await until(() => events.length === 3, "the rest");
    assert.deepEqual(events, ["head 200", "data 10", "end"]);
  });

  it("a response that is truncated while reading is paused is reported as broken", async (t) => {
    const { transport } = await reach(t, (socket) => {
      socket.resume();
      socket.end("HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: 11\r\n\r\nlast words");
    });
    const { events } = openExchange(transport, { bytes: 10, onHead: (it) => it.pause() });
    await until(() => events.length === 2, "the break");
    assert.match(events.join(), /^head 200,broken reached: /);
  });

  it("a server that accepts the connection but never completes the TLS handshake is unreachable", async (t) => {
    const { clock, transport } = await reach(t, (socket) => socket.resume(), "https:");
    const { events } = openExchange(transport, { bytes: 10 });
    await until(() => clock.waits.length > 0, "the wait for a connection");
    // Wait long enough for the connection to be accepted.
    await settle();
    clock.runOut(CONNECT_TIMEOUT_MS);
    await until(() => events.length > 0, "the end of the wait");
    assert.deepEqual(events, ["broken unreached: the connection timed out after 10000 ms"]);
    assert.equal(transport.isReachable, false);
  });

  it(
    "a request is closed if the server responds without reading it",
    { skip: needsPosix("abandoning a write, which Windows sockets accept as a whole") },
    async (t) => {
      let far: Socket | undefined;
      const { transport } = await reach(t, (socket) => {
        far = socket;
        socket.pause();
        socket.write("HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n");
      });
      const { events } = openExchange(transport, { bytes: 20_000_000 });
      await until(() => events.includes("end"), "the answer");
      // Read the data in flight, followed by the end of the connection.
      far?.resume();
      await until(() => far?.destroyed === true, "the end of the connection");
      assert.ok((far?.bytesRead ?? 0) < 20_000_000, "what was not on its way yet was given up");
      assert.deepEqual(events, ["head 200", "end"]);
    },
  );
});
