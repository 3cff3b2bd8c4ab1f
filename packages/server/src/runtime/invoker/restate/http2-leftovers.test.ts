/** Tests that HTTP/2 exchanges and connections are not leaked when the peer never closes its side. */

import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";

import { until } from "@holdfast/testkit";

import { anyAddress } from "../testing/session-harness.ts";
import { Http2Transport } from "./http2-transport.ts";
import { ManualClock } from "./testing/manual-clock.ts";
import { FrameType, listenRawHttp2, type RawHttp2Connection } from "./testing/raw-http2.ts";
import { openExchange } from "./testing/recorded-exchange.ts";

const PING_INTERVAL_MS = 40_000;
const PING_TIMEOUT_MS = 20_000;
const CLOSE_TIMEOUT_MS = 5_000;
const ROOMY = 1024 * 1024;
const ENHANCE_YOUR_CALM = 11;

const clock = new ManualClock();
const WHOLE = { bytes: 10 };

async function reach(t: TestContext, windowBytes: number, onRequest: Parameters<typeof listenRawHttp2>[1]) {
  const peer = await listenRawHttp2(windowBytes, onRequest);
  const transport = new Http2Transport({ clock, base: new URL(peer.url), addresses: anyAddress() });
  t.after(() => (transport.close(), peer.close()));
  return { peer, transport };
}

describe("over HTTP/2", () => {
  it("a request is reset if the server responds without reading it", async (t) => {
    const { peer, transport } = await reach(t, 0, (from, stream) => from.answer(stream));
    const { events } = openExchange(transport, { bytes: 100_000 });
    const isReset = () => peer.connections[0]?.received.some(({ type }) => type === FrameType.Reset) === true;
    await until(isReset, "the reset of the stream");
    assert.deepEqual(events, ["head 200", "data 3", "end"]);
  });

  it("a stream is allowed to finish on a connection that accepts no new streams", async (t) => {
    const { peer, transport } = await reach(t, ROOMY, (from, stream) => {
      if (stream === 1) from.goAway(stream);
    });
    const { events } = openExchange(transport, WHOLE);
    const received = (type: number): boolean =>
      peer.connections[0]?.received.some((frame) => frame.type === type) === true;
    await until(() => received(FrameType.Data), "the request");
    let another = openExchange(transport, WHOLE).exchange;
    await until(() => {
      // After GOAWAY arrives, new exchanges use another connection. Open only one at a time, because concurrent exchanges
      // would cause a second connection anyway.
      another.cancel();
      another = openExchange(transport, WHOLE).exchange;
      return peer.connections.length > 1;
    }, "a second connection");
    // No ping is sent on this connection, so the ping timeout must not fire either.
    clock.runOut(PING_INTERVAL_MS);
    clock.runOut(PING_TIMEOUT_MS);
    peer.connections[0]?.answer(1);
    await until(() => events.includes("end"), "the answer");
    assert.deepEqual(events, ["head 200", "data 3", "end"]);
  });

  it("memory that an endpoint holds for one handler does not block other handlers", async (t) => {
    const { peer, transport } = await reach(t, ROOMY, (from, stream) => {
      // Imitate a Node server whose session has exceeded its memory limit.
      if (peer.connections.length === 1) from.reset(stream, ENHANCE_YOUR_CALM);
      else from.answer(stream);
    });
    const rejected = openExchange(transport, WHOLE).events;
    await until(() => rejected.length > 0, "the refusal");
    assert.deepEqual(rejected, [
      "broken unreached: the endpoint rejected the stream because the connection is overloaded (ENHANCE_YOUR_CALM)",
    ]);
    const taken = openExchange(transport, WHOLE).events;
    await until(() => taken.includes("end"), "an answer on another connection");
  });

  it("resetting many streams does not break other streams", async (t) => {
    const { peer, transport } = await reach(t, ROOMY, () => {});
    const bystander = openExchange(transport, WHOLE).events;
    // Node servers close a connection after 1,000 resets.
    for (let round = 0; round < 15; round++) {
      const exchanges = Array.from({ length: 100 }, () => openExchange(transport, WHOLE).exchange);
      const requests = (): number =>
        peer.connections.reduce((sum, one) => sum + one.count(FrameType.Headers), 0);
      await until(() => requests() === 1 + 100 * (round + 1), "all requests");
      for (const exchange of exchanges) exchange.cancel();
    }
    const resets = peer.connections.map((one) => one.count(FrameType.Reset));
    assert.ok(resets.length > 1 && Math.max(...resets) < 1_000, String(resets));
    assert.deepEqual(bystander, []);
  });

  it("no connection has more than 100 streams that could still be rejected", async (t) => {
    const { peer, transport } = await reach(t, ROOMY, () => {});
    // Node servers close a connection, including all of its streams, after 100 rejections.
    for (let count = 0; count < 1_650; count++) openExchange(transport, WHOLE);
    const streams = (): number[] => peer.connections.map((one) => one.count(FrameType.Headers));
    await until(() => streams().reduce((sum, count) => sum + count, 0) === 1_650, "all requests");
    assert.equal(Math.max(...streams()), 100);
    for (let stream = 1; stream < 200; stream += 2) peer.connections[0]?.answer(stream);
    await until(() => {
      openExchange(transport, WHOLE);
      return (streams()[0] ?? 0) > 100;
    }, "another stream on the first connection");
  });

  it("a connection can be closed at any point while it is being established", async (t) => {
    const { peer } = await reach(t, ROOMY, () => {});
    for (let turns = 0; turns < 50; turns++) {
      const transport = new Http2Transport({
        clock,
        base: new URL(peer.url),
        addresses: anyAddress(),
        whenLeading: (act) => act(),
      });
      const { events } = openExchange(transport, WHOLE);
      for (let turn = 0; turn < turns % 25; turn++) {
        // Also close in the middle of a tick.
        if (turns % 2 === 0) await new Promise(setImmediate);
        else await new Promise(process.nextTick);
      }
      transport.close();
      await until(() => events.length === 1, "the break");
      assert.match(events.join(), /^broken/);
    }
  });

  describe("a connection that accepts no new streams and that the peer does not close", () => {
    /** Returns the peer's end of a half-closed connection. */
    async function halfClosed(t: TestContext) {
      const { peer, transport } = await reach(t, ROOMY, (from, stream) => {
        from.answer(stream);
        from.goAway(stream);
      });
      const { events } = openExchange(transport, WHOLE);
      await until(() => peer.connections[0]?.isEnded === true, "the end of this side's half");
      assert.deepEqual(events, ["head 200", "data 3", "end"]);
      const [far] = peer.connections;
      assert.ok(far);
      return { far, transport };
    }

    /** Waits until the connection is fully closed. The peer detects this by writing to it. */
    async function isGone(far: RawHttp2Connection): Promise<void> {
      await until(() => {
        far.goAway(0);
        return far.isClosed;
      }, "the end of the connection");
    }

    it("is destroyed after a timeout", async (t) => {
      const { far } = await halfClosed(t);
      assert.ok(clock.waits.includes(CLOSE_TIMEOUT_MS));
      clock.runOut(CLOSE_TIMEOUT_MS);
      await isGone(far);
    });

    it("is destroyed on shutdown", async (t) => {
      const { far, transport } = await halfClosed(t);
      transport.close();
      await isGone(far);
    });
  });
});
