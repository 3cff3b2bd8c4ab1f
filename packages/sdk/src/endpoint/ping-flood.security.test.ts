import assert from "node:assert/strict";
import { it } from "node:test";

import { FrameDecoder, FrameType, FrameWriter } from "@holdfast/protocol";

import { defaultSessionEnvironment } from "../replay/environment.ts";
import { waitTicks } from "../testing/fake-engine.ts";
import { HandlerRegistry } from "./handler-table.ts";
import { SdkNativeConnection } from "./native-connection.ts";

const PINGS = 5_000;
const PING_BYTES = 4_000;

it("queues only one pong, for the latest ping, when an engine pings without reading", async () => {
  const written: Uint8Array[] = [];
  let isReading = false;
  const connection = new SdkNativeConnection({
    pipe: {
      write: (bytes) => {
        written.push(bytes);
        return isReading;
      },
      end: () => {},
      destroy: () => {},
    },
    programs: new HandlerRegistry([]),
    environment: defaultSessionEnvironment(),
    frameBytesMax: 100_000,
    sessionsMax: 4,
    onProblem: assert.fail,
  });
  const ping = (count: number): void => {
    const writer = new FrameWriter();
    writer.appendPing(new Uint8Array(PING_BYTES).fill(count % 256));
    connection.receive(writer.take());
  };
  ping(0);
  await waitTicks(5);
  assert.equal(written.length, 1, "what the pipe takes in its buffer");
  for (let count = 1; count <= PINGS; count++) ping(count);
  await waitTicks(5);
  isReading = true;
  connection.resume();
  await waitTicks(5);
  const decoder = new FrameDecoder();
  const pongs = written.flatMap((bytes) => decoder.push(bytes).map(({ type, body }) => [type, body[0]]));
  assert.deepEqual(pongs, [
    [FrameType.Pong, 0],
    [FrameType.Pong, PINGS % 256],
  ]);
  ping(7);
  await waitTicks(5);
  assert.equal(written.length, 3, "each is answered again");
  connection.close("over");
});
