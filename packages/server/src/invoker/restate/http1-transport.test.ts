/** Exchanges over HTTP/1.1 with servers that end a connection sooner, or later, than one might wish. */

import assert from "node:assert/strict";
import { createServer, type Socket } from "node:net";
import { describe, it, type TestContext } from "node:test";

import { until } from "@holdfast/testkit";

import { listen } from "../../http/testing/loopback.ts";
import { anyAddress, settle } from "../testing/session-harness.ts";
import { Http1Transport } from "./http1-transport.ts";
import { ask } from "./testing/heard-exchange.ts";
import { ManualClock } from "./testing/manual-clock.ts";

const CONNECT_TIMEOUT_MS = 10_000;
/** Dials a server that does what `welcome` does with each connection. */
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
  it("a response is read to its end, though its connection was closed while nobody read it", async (t) => {
    let isClosed = false;
    const { transport } = await reach(t, (socket) => {
      socket.resume();
      socket.on("close", () => {
        isClosed = true;
      });
      socket.end("HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: 10\r\n\r\nlast words");
    });
    const { events, exchange } = ask(transport, { bytes: 10, onHead: (it) => it.pause() });
    await until(() => isClosed && events.length > 0, "the end of the connection");
    await settle();
    assert.deepEqual(events, ["head 200"]);
    exchange.resume();
    await until(() => events.length === 3, "the rest");
    assert.deepEqual(events, ["head 200", "data 10", "end"]);
  });

  it("a response that breaks off while nobody reads it is broken", async (t) => {
    const { transport } = await reach(t, (socket) => {
      socket.resume();
      socket.end("HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: 11\r\n\r\nlast words");
    });
    const { events } = ask(transport, { bytes: 10, onHead: (it) => it.pause() });
    await until(() => events.length === 2, "the break");
    assert.match(events.join(), /^head 200,broken reached: /);
  });

  it("over TLS, who accepts a connection and shakes no hands is not there", async (t) => {
    const { clock, transport } = await reach(t, (socket) => socket.resume(), "https:");
    const { events } = ask(transport, { bytes: 10 });
    await until(() => clock.waits.length > 0, "the wait for a connection");
    // Long enough for the connection to be accepted.
    await settle();
    clock.runOut(CONNECT_TIMEOUT_MS);
    await until(() => events.length > 0, "the end of the wait");
    assert.deepEqual(events, ["broken unreached: no connection within 10000 ms"]);
    assert.equal(transport.isReachable, false);
  });

  it("a request that is answered without being read is not kept for ever", async (t) => {
    let far: Socket | undefined;
    const { transport } = await reach(t, (socket) => {
      far = socket;
      socket.pause();
      socket.write("HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n");
    });
    const { events } = ask(transport, { bytes: 20_000_000 });
    await until(() => events.includes("end"), "the answer");
    // Reads what is on its way, and then how it ends.
    far?.resume();
    await until(() => far?.destroyed === true, "the end of the connection");
    assert.ok((far?.bytesRead ?? 0) < 20_000_000, "what was not on its way yet was given up");
    assert.deepEqual(events, ["head 200", "end"]);
  });
});
