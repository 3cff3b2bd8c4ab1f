/** Tests the order of concurrent branches in Cloudflare Workers without Node.js compatibility. */
import assert from "node:assert/strict";
import { test } from "node:test";

import {
  decodeMessage,
  encodeValue,
  FrameDecoder,
  FRAMES_MEDIA_TYPE,
  FrameWriter,
  MessageType,
  type ProtocolMessage,
} from "@holdfast/protocol";

import type { Context } from "../context.ts";
import { service } from "../services/service.ts";
import { startMessage } from "../testing/messages.ts";
import { service as serviceV1 } from "../v1/index.ts";
import { fetchHandler } from "./fetch-handler.ts";

/** Behaves like the `MessageChannel` of Cloudflare Workers. */
class MicrotaskChannel {
  port1 = { close() {}, onmessage() {} };
  port2 = { postMessage: () => queueMicrotask(() => this.port1.onmessage()) };
}

async function run(ctx: Pick<Context, "sleep">): Promise<void> {
  const branch = async (name: string, ticks: number) => {
    await ctx.sleep("1d");
    for (let tick = 0; tick < ticks; tick++) await Promise.resolve();
    await ctx.sleep("1d", name);
  };
  await Promise.all([branch("slow", 3), branch("fast", 0)]);
}

const older = fetchHandler([service("tested", { run })]);
const v1 = fetchHandler([serviceV1("tested", { run })]);

/** Runs one attempt on each endpoint, and returns the names of the sleeps in journal order. */
async function sleepOrder(...endpoints: Array<typeof older>): Promise<string[]> {
  const journal: ProtocolMessage[] = [{ type: MessageType.Input, headers: [], value: encodeValue(null) }];
  let sent: ProtocolMessage[] = [];
  for (const handle of endpoints) {
    const writer = new FrameWriter();
    for (const message of [startMessage({ knownEntries: journal.length }), ...journal])
      writer.appendMessage(1, message);
    const body = writer.take() as Uint8Array<ArrayBuffer>;
    const headers = { "content-type": FRAMES_MEDIA_TYPE };
    const response = await handle(
      new Request("http://localhost/invoke/tested/run", { method: "POST", headers, body }),
    );
    const frames = new FrameDecoder().push(new Uint8Array(await response.arrayBuffer()));
    sent = frames.map((frame) => decodeMessage(frame.type, frame.body));
    const sleeps = sent.filter((message) => message.type === MessageType.Sleep);
    journal.push(...sleeps);
    for (const { completionId } of sleeps)
      journal.push({ type: MessageType.SleepCompletion, completionId, result: { kind: "void" } });
  }
  assert.deepEqual(sent.at(-1), { type: MessageType.End });
  return journal.flatMap((message) => (message.type === MessageType.Sleep && message.name) || []);
}

test("the recorded rules select the timing, whichever entry point the code imports now", async (t) => {
  const { setImmediate, MessageChannel } = globalThis;
  // Node loads its fetch classes lazily, and they need the real globals.
  await new Response("").text();
  t.after(() => Object.assign(globalThis, { setImmediate, MessageChannel }));
  Object.assign(globalThis, { setImmediate: undefined, MessageChannel: MicrotaskChannel });
  t.mock.getter(globalThis, "navigator", () => ({ userAgent: "Cloudflare-Workers" }));
  // Release 0.5 delivers the second result before the first branch has continued.
  assert.deepEqual(await sleepOrder(older, older, v1), ["fast", "slow"]);
  assert.deepEqual(await sleepOrder(v1, v1, older), ["slow", "fast"]);
});
