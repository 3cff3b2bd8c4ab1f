/** What is left of exchanges and connections over HTTP/2 whose other end never says the last word: nothing. */

import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";

import { until } from "@holdfast/testkit";

import { anyAddress } from "../testing/session-harness.ts";
import { Http2Transport } from "./http2-transport.ts";
import { ask } from "./testing/heard-exchange.ts";
import { ManualClock } from "./testing/manual-clock.ts";
import { FrameType, listenRawHttp2, type RawHttp2Connection } from "./testing/raw-http2.ts";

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
  it("a request that is answered without being read is not kept for ever", async (t) => {
    const { peer, transport } = await reach(t, 0, (from, stream) => from.answer(stream));
    const { events } = ask(transport, { bytes: 100_000 });
    const isReset = () => peer.connections[0]?.received.some(({ type }) => type === FrameType.Reset) === true;
    await until(isReset, "the reset of the stream");
    assert.deepEqual(events, ["head 200", "data 3", "end"]);
  });

  it("a stream on a connection that takes no others is left to its end", async (t) => {
    const { peer, transport } = await reach(t, ROOMY, (from, stream) => {
      if (stream === 1) from.goAway(stream);
    });
    const { events } = ask(transport, WHOLE);
    const received = (type: number): boolean =>
      peer.connections[0]?.received.some((frame) => frame.type === type) === true;
    await until(() => received(FrameType.Data), "the request");
    let another = ask(transport, WHOLE).exchange;
    await until(() => {
      // Once the other end has been heard, others take another connection. Of more streams at a time one of them would anyway.
      another.cancel();
      another = ask(transport, WHOLE).exchange;
      return peer.connections.length > 1;
    }, "a second connection");
    // Nobody is asked whether this one lives, so no answer must be missed either.
    clock.runOut(PING_INTERVAL_MS);
    clock.runOut(PING_TIMEOUT_MS);
    peer.connections[0]?.answer(1);
    await until(() => events.includes("end"), "the answer");
    assert.deepEqual(events, ["head 200", "data 3", "end"]);
  });

  it("what an endpoint holds of one handler does not keep it from the others", async (t) => {
    const { peer, transport } = await reach(t, ROOMY, (from, stream) => {
      // As a Node server does that is to send more than it may hold.
      if (peer.connections.length === 1) from.reset(stream, ENHANCE_YOUR_CALM);
      else from.answer(stream);
    });
    const refused = ask(transport, WHOLE).events;
    await until(() => refused.length > 0, "the refusal");
    assert.deepEqual(refused, [
      "broken unreached: it took no more on this connection, which held too much already (ENHANCE_YOUR_CALM)",
    ]);
    const taken = ask(transport, WHOLE).events;
    await until(() => taken.includes("end"), "an answer on another connection");
  });

  it("many streams that are broken off do not take others with them", async (t) => {
    const { peer, transport } = await reach(t, ROOMY, () => {});
    const bystander = ask(transport, WHOLE).events;
    // Node's servers end a connection that sees a thousand.
    for (let round = 0; round < 15; round++) {
      const exchanges = Array.from({ length: 100 }, () => ask(transport, WHOLE).exchange);
      const requests = (): number =>
        peer.connections.reduce((sum, one) => sum + one.count(FrameType.Headers), 0);
      await until(() => requests() === 1 + 100 * (round + 1), "all requests");
      for (const exchange of exchanges) exchange.cancel();
    }
    const resets = peer.connections.map((one) => one.count(FrameType.Reset));
    assert.ok(resets.length > 1 && Math.max(...resets) < 1_000, String(resets));
    assert.deepEqual(bystander, []);
  });

  it("no connection has more than a hundred streams that may still be refused", async (t) => {
    const { peer, transport } = await reach(t, ROOMY, () => {});
    // Node's servers end a connection after a hundred refusals, with all that it carries.
    for (let count = 0; count < 1_650; count++) ask(transport, WHOLE);
    const streams = (): number[] => peer.connections.map((one) => one.count(FrameType.Headers));
    await until(() => streams().reduce((sum, count) => sum + count, 0) === 1_650, "all requests");
    assert.equal(Math.max(...streams()), 100);
    for (let stream = 1; stream < 200; stream += 2) peer.connections[0]?.answer(stream);
    await until(() => {
      ask(transport, WHOLE);
      return (streams()[0] ?? 0) > 100;
    }, "another stream on the first connection");
  });

  it("a connection may be closed at any moment while it comes about", async (t) => {
    const { peer } = await reach(t, ROOMY, () => {});
    for (let turns = 0; turns < 50; turns++) {
      const transport = new Http2Transport({
        clock,
        base: new URL(peer.url),
        addresses: anyAddress(),
        whenLeading: (act) => act(),
      });
      const { events } = ask(transport, WHOLE);
      for (let turn = 0; turn < turns % 25; turn++) {
        // Into the middle of a turn, too.
        if (turns % 2 === 0) await new Promise(setImmediate);
        else await new Promise(process.nextTick);
      }
      transport.close();
      await until(() => events.length === 1, "the break");
      assert.match(events.join(), /^broken/);
    }
  });

  describe("a connection that takes nothing more and is not closed by the other end", () => {
    /** The connection as the other end sees it, half-closed. */
    async function halfClosed(t: TestContext) {
      const { peer, transport } = await reach(t, ROOMY, (from, stream) => {
        from.answer(stream);
        from.goAway(stream);
      });
      const { events } = ask(transport, WHOLE);
      await until(() => peer.connections[0]?.isEnded === true, "the end of this side's half");
      assert.deepEqual(events, ["head 200", "data 3", "end"]);
      const [far] = peer.connections;
      assert.ok(far);
      return { far, transport };
    }

    /** Whoever writes to a connection that is gone altogether is told so. */
    async function isGone(far: RawHttp2Connection): Promise<void> {
      await until(() => {
        far.goAway(0);
        return far.isClosed;
      }, "the end of the connection");
    }

    it("is let go after a while", async (t) => {
      const { far } = await halfClosed(t);
      assert.ok(clock.waits.includes(CLOSE_TIMEOUT_MS));
      clock.runOut(CLOSE_TIMEOUT_MS);
      await isGone(far);
    });

    it("is let go at a shutdown", async (t) => {
      const { far, transport } = await halfClosed(t);
      transport.close();
      await isGone(far);
    });
  });
});
