import assert from "node:assert/strict";
import { it } from "node:test";

import { FrameWriter, MessageType } from "@holdfast/protocol";

import { VirtualClock } from "../../base/virtual-clock.ts";
import { FetchSession, type FetchSessionOptions } from "./fetch-session.ts";

it("a recorded message does not retain the Buffer that it arrived in", () => {
  const bodies: Uint8Array[] = [];
  const options = { clock: new VirtualClock(0), transport: { open: () => ({}) }, messageBytesMax: 1_000 };
  const session = new FetchSession(options as unknown as FetchSessionOptions, {
    onMessage: (_message, body) => void bodies.push(body),
    onLost: (_code, reason) => assert.fail(reason),
  });
  const writer = new FrameWriter();
  const length = writer.appendMessage(1, {
    type: MessageType.Output,
    result: { kind: "value", value: new Uint8Array(100) },
  });
  session.onData(Buffer.from(writer.take()));
  assert.deepEqual(
    bodies.map(({ buffer }) => buffer.byteLength),
    [length],
  );
});
