import assert from "node:assert/strict";
import { it } from "node:test";

import { FrameWriter, MessageType } from "@holdfast/protocol";

import { defaultSessionEnvironment } from "../replay/environment.ts";
import { waitTicks } from "../testing/fake-engine.ts";
import { HandlerRegistry } from "./handler-table.ts";
import { SdkNativeConnection } from "./native-connection.ts";

it("closes the connection of an engine that keeps opening sessions without reading", async () => {
  let isDestroyed = false;
  const problems: string[] = [];
  const connection = new SdkNativeConnection({
    pipe: {
      write: () => false,
      end: () => {},
      destroy: () => {
        isDestroyed = true;
      },
    },
    programs: new HandlerRegistry([]),
    environment: defaultSessionEnvironment(),
    frameBytesMax: 100_000,
    sessionsMax: 0,
    onProblem: (message) => problems.push(message),
  });
  let session = 0;
  const open = (count: number): void => {
    for (const last = session + count; session < last;) {
      const writer = new FrameWriter();
      writer.append(MessageType.Start, ++session, new Uint8Array(0));
      connection.receive(writer.take());
    }
  };
  open(1);
  await waitTicks(5);
  open(9_000);
  connection.resume();
  await waitTicks(5);
  open(9_000);
  assert.equal(isDestroyed, false, "what was opened before the engine read again does not count");
  open(2_000);
  assert.equal(isDestroyed, true);
  assert.match(problems.join("\n"), /10000 sessions .* without reading/);
});
