import assert from "node:assert/strict";
import { it } from "node:test";

import { FrameDecoder, FrameType, FrameWriter } from "@holdfast/protocol";

import { fakeConnection } from "./testing/fake-connection.ts";

const PINGS = 300;
const PING_BYTES = 4_000;

it("a handler process that sends pings without reading gets a single pong, for its latest ping", async () => {
  const written: Uint8Array[] = [];
  let isReading = false;
  const { socket, connection } = fakeConnection((bytes) => {
    written.push(bytes);
    return isReading;
  });
  const ping = async (count: number): Promise<void> => {
    const writer = new FrameWriter();
    writer.appendPing(new Uint8Array(PING_BYTES).fill(count % 256));
    connection.receive(writer.take());
    await Promise.resolve();
  };
  await ping(0);
  assert.equal(written.length, 1, "what the socket takes in its buffer");
  for (let count = 1; count <= PINGS; count++) await ping(count);
  isReading = true;
  socket.emit("drain");
  await new Promise(setImmediate);
  const decoder = new FrameDecoder();
  const pongs = written.flatMap((bytes) => decoder.push(bytes).map(({ type, body }) => [type, body[0]]));
  assert.deepEqual(pongs, [
    [FrameType.Pong, 0],
    [FrameType.Pong, PINGS % 256],
  ]);
  await ping(7);
  await new Promise(setImmediate);
  assert.equal(written.length, 3, "each is answered again");
  connection.close("over");
});
