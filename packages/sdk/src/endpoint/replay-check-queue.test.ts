import assert from "node:assert/strict";
import { it } from "node:test";

import { encodeValue, FrameDecoder, FrameWriter, MessageType } from "@holdfast/protocol";

import { toRuntimeDefinitions } from "../definition/runtime-definition.ts";
import { defaultSessionEnvironment } from "../replay/environment.ts";
import { service } from "../services/service.ts";
import { HandlerRegistry } from "./handler-table.ts";
import { SdkNativeConnection } from "./native-connection.ts";

const TRIALS = 50;
const START = {
  type: MessageType.Start,
  invocationId: `inv_1${"0".repeat(33)}`,
  knownEntries: 1,
  state: [],
  partialState: true,
  key: "",
  retryCount: 0,
  sinceLastEntryMs: 0,
  randomSeed: 0n,
  service: "s",
  handler: "go",
  attempt: 2,
  stepFailures: [],
  recordedOn: "",
  deployment: "",
  isTrial: true,
};

it("runs replay checks that arrive together in separate event-loop iterations, and skips an aborted one", async () => {
  let iteration = 0;
  const iterations = [];
  const decoder = new FrameDecoder();
  const answered = new Set();
  const connection = new SdkNativeConnection({
    pipe: {
      write(bytes) {
        for (const { session } of decoder.push(bytes)) answered.add(session);
        return true;
      },
      end() {},
      destroy() {},
    },
    programs: new HandlerRegistry(
      toRuntimeDefinitions([service("s", { go: async () => void iterations.push(iteration) })]),
    ),
    environment: defaultSessionEnvironment(),
    frameBytesMax: 100_000,
    sessionsMax: 100,
    onProblem: assert.fail,
  });
  const writer = new FrameWriter();
  for (let session = 1; session <= TRIALS + 1; session++) {
    writer.appendMessage(session, START);
    writer.appendMessage(session, { type: MessageType.Input, headers: [], value: encodeValue(1) });
  }
  writer.appendCloseSession(1, "the check has ended");
  connection.receive(writer.take());
  for (; answered.size < TRIALS; iteration++) await new Promise(setImmediate);
  assert.equal(iterations.length, TRIALS);
  assert.equal(new Set(iterations).size, TRIALS);
  connection.close("over");
});
