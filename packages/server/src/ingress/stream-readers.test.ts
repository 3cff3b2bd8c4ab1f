/** Tests the pacing of stream readers, with responses and a clock that the test controls. */

import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import { Writable } from "node:stream";
import { it } from "node:test";

import { STREAM_HEARTBEAT_MS } from "@holdfast/protocol";
import { service } from "@holdfast/sdk";

import { createTestEngine } from "../hosts/embedded/test-engine.ts";
import { StreamReaders, STREAM_TICK_BYTES_MAX } from "./stream-readers.ts";

const ITEM_BYTES = 8 * 1024;
/** A page ends with the item that takes it beyond 16 KiB. */
const PAGE_BYTES_MAX = 3 * ITEM_BYTES;

const writer = service("writer", {
  fill: async (ctx, { name, count }) => {
    for (let index = 0; index < count; index++)
      ctx.stream(name, { retention: "30s" }).write("x".repeat(ITEM_BYTES));
  },
  hang: (ctx) => ctx.sleep("1d"),
});

class Response extends Writable {
  req = { socket: new EventEmitter() };
  headersSent = false;
  text = "";
  isStalled = false;
  resume = () => {};

  removeHeader() {}

  writeHead() {
    this.headersSent = true;
    return { flushHeaders() {} };
  }

  _write(chunk, _encoding, done) {
    this.text += chunk;
    if (this.isStalled) this.resume = done;
    else done();
  }
}

async function setUp(t) {
  const tested = await createTestEngine({ services: [writer] });
  const ticks = [];
  const clock = { after: (ms, wake) => tested.clock.after(ms, wake), soon: (run) => ticks.push(run) };
  const readers = new StreamReaders(tested.engine, clock, 1_000, assert.ifError);
  t.after(() => (readers.close(), tested.close()));
  const open = async (request, expiresAt = Infinity) => {
    const res = new Response({ highWaterMark: 64 * 1024 });
    await readers.serve(res, request, expiresAt);
    return res;
  };
  const tick = () => ticks.splice(0).forEach((run) => run());
  const runTicks = async () => {
    for (await tested.settle(); ticks.length > 0; await tested.settle()) tick();
  };
  return { tested, readers, open, tick, runTicks };
}

const itemsIn = ({ text }) => text.split('"type":"item"').length - 1;

it("stops reading for a stalled client, and continues when it drains", async (t) => {
  const { tested, open, runTicks } = await setUp(t);
  const res = await open({ name: "out" });
  res.isStalled = true;
  await tested.call(writer.fill, { name: "out", count: 100 });
  await runTicks();
  assert.ok(res.writableLength <= res.writableHighWaterMark + PAGE_BYTES_MAX);
  res.isStalled = false;
  res.resume();
  await runTicks();
  assert.equal(itemsIn(res), 100);
});

it("bounds the catching up in one tick, and serves a live reader first", async (t) => {
  const { tested, open, tick, runTicks } = await setUp(t);
  const live = await open({ name: "live" });
  await tested.call(writer.fill, { name: "old", count: 10 });
  await runTicks();
  const late = await Promise.all(Array.from({ length: 100 }, () => open({ name: "old" })));
  await tested.call(writer.fill, { name: "live", count: 1 });
  tick();
  assert.equal(itemsIn(live), 1);
  assert.ok(late.reduce((sum, { text }) => sum + text.length, 0) <= STREAM_TICK_BYTES_MAX + PAGE_BYTES_MAX);
  await runTicks();
  assert.deepEqual(new Set(late.map(itemsIn)), new Set([10]));
});

it("sends heartbeats, which report the position after skipped entries", async (t) => {
  const { tested, open, runTicks } = await setUp(t);
  const { invocationId } = await tested.send(writer.hang);
  const res = await open({ name: "out", invocationId });
  await tested.call(writer.fill, { name: "out", count: 1 });
  await runTicks();
  await tested.advance(2 * STREAM_HEARTBEAT_MS);
  assert.match(res.text, /^retry: 1000\n\nid: \w+-2\n\n:\n\n$/);
});

it("ends a response when its token expires, and does not wait for a stalled client at shutdown", async (t) => {
  const { tested, readers, open, runTicks } = await setUp(t);
  const expiring = await open({ name: "out" }, tested.engine.now() + 20_000);
  const [idle, stalled] = [await open({ name: "out" }), await open({ name: "out" })];
  stalled.isStalled = true;
  await tested.call(writer.fill, { name: "out", count: 1 });
  await runTicks();
  await tested.advance(19_999);
  assert.equal(expiring.writableEnded, false);
  await tested.advance(1);
  assert.deepEqual([expiring.writableEnded, idle.writableEnded], [true, false]);
  readers.close();
  assert.deepEqual([idle.writableEnded, stalled.destroyed], [true, true]);
  await assert.rejects(open({ name: "out" }), { code: "shutting-down" });
});

it("ends the response of a reader that retention has overtaken", async (t) => {
  const { tested, open, runTicks } = await setUp(t);
  const res = await open({ name: "out" });
  await tested.call(writer.fill, { name: "out", count: 1 });
  await tested.advance("1m");
  await runTicks();
  assert.deepEqual([itemsIn(res), res.writableEnded], [0, true]);
});
