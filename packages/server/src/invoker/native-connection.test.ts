import assert from "node:assert/strict";
import { it } from "node:test";

import { FrameWriter, MessageType, type SdkMessage } from "@holdfast/protocol";

import { fakeConnection } from "./testing/fake-connection.ts";
import { START } from "./testing/scripted-endpoint.ts";

it("a recorded message retains at most twice its size in memory, regardless of the chunk it arrived in", () => {
  const { socket, connection } = fakeConnection();
  const bodies: Uint8Array[] = [];
  const sizes = [100, 50_000, 200, 150_000, 7];
  const writer = new FrameWriter();
  for (const [index, size] of sizes.entries()) {
    const listener = {
      onMessage: (_message: SdkMessage, body: Uint8Array) => bodies.push(body),
      onLost: () => {},
    };
    connection.open(START, [], listener, false);
    const value = new Uint8Array(size).fill(index);
    writer.appendMessage(index + 1, { type: MessageType.Output, result: { kind: "value", value } });
  }
  const bytes = writer.take();
  for (let at = 0; at < bytes.length; at += 65_536) socket.emit("data", bytes.slice(at, at + 65_536));
  assert.equal(bodies.length, sizes.length);
  for (const [index, body] of bodies.entries()) {
    assert.equal(body.at(-1), index);
    assert.ok(body.buffer.byteLength <= 2 * body.length, `${body.buffer.byteLength} for ${body.length}`);
  }
  connection.close("over");
});
