import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTick } from "node:timers/promises";

import { FrameDecoder, FrameWriter, MessageType } from "@holdfast/protocol";

import { toRuntimeDefinitions } from "../definition/runtime-definition.ts";
import { defaultSessionEnvironment } from "../replay/environment.ts";
import { service } from "../services/service.ts";
import { INPUT, startMessage } from "../testing/messages.ts";
import { HandlerRegistry } from "./handler-table.ts";
import { SdkNativeConnection } from "./native-connection.ts";

test("sends the output that steps write in different ticks in one write", async () => {
  const writers = [];
  const feed = service("feed", {
    go: (ctx) => ctx.run("write", (step) => new Promise(() => writers.push(step.stream("log")))),
  });
  const due = [];
  const trialTimers = { set: (_ms, callback) => (due.push(callback), () => {}) };
  const decoder = new FrameDecoder();
  const outputsPerWrite = [];
  const connection = new SdkNativeConnection({
    pipe: {
      write: (bytes) => {
        const outputs = decoder.push(bytes).filter(({ type }) => type === MessageType.StepOutput);
        if (outputs.length > 0) outputsPerWrite.push(outputs.length);
        return true;
      },
      end: () => {},
      destroy: () => {},
    },
    programs: new HandlerRegistry(toRuntimeDefinitions([feed])),
    environment: defaultSessionEnvironment({ log: () => {} }, { trialTimers }),
    frameBytesMax: 100_000,
    sessionsMax: 10,
    onProblem: (message) => assert.fail(message),
  });
  for (const session of [1, 2, 3]) {
    const frames = new FrameWriter();
    const invocationId = `inv_1${String(session).padStart(33, "0")}`;
    frames.appendMessage(session, startMessage({ invocationId, service: "feed", handler: "go" }));
    frames.appendMessage(session, INPUT);
    connection.receive(frames.take());
    while (writers.length < session) await nextTick();
  }
  await nextTick();
  for (const writer of writers) {
    writer.write("line");
    await nextTick();
  }
  for (const callback of due.splice(0)) callback();
  await nextTick();
  connection.close("the test has ended");
  assert.deepEqual(outputsPerWrite, [3]);
});
