import assert from "node:assert/strict";
import { test } from "node:test";

import { pickDeferFunction } from "./microtask-drain.ts";

/** Behaves like the `MessageChannel` of Cloudflare Workers. */
class MicrotaskChannel {
  port1 = { close() {}, onmessage() {} };
  port2 = { postMessage: () => queueMicrotask(() => this.port1.onmessage()) };
}

test("in Cloudflare Workers without setImmediate, a deferred callback follows all microtasks", async (t) => {
  const { setImmediate, MessageChannel } = globalThis;
  t.after(() => Object.assign(globalThis, { setImmediate, MessageChannel }));
  Object.assign(globalThis, { setImmediate: undefined, MessageChannel: MicrotaskChannel });
  t.mock.getter(globalThis, "navigator", () => ({ userAgent: "Cloudflare-Workers" }));
  let ticks = 0;
  const ticksBefore = new Promise((resolve) => pickDeferFunction()(() => resolve(ticks)));
  for (; ticks < 100; ticks++) await Promise.resolve();
  assert.equal(await ticksBefore, 100);
});
