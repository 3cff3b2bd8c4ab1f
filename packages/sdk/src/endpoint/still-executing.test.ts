/** Tests what the SDK reports to an engine about step functions that outlive their attempt. */
import assert from "node:assert/strict";
import { test } from "node:test";

import {
  decodeRunningStepsFrame,
  FrameDecoder,
  FrameType,
  FrameWriter,
  MessageType,
} from "@holdfast/protocol";

import { toRuntimeDefinitions } from "../definition/runtime-definition.ts";
import { defaultSessionEnvironment } from "../replay/environment.ts";
import { StepExecution, OrphanedExecutions } from "../replay/step-executions.ts";
import { service } from "../services/service.ts";
import { INPUT, startMessage } from "../testing/messages.ts";
import { HandlerRegistry } from "./handler-table.ts";
import { SdkNativeConnection } from "./native-connection.ts";

const [SLOW = "", QUICK = ""] = [1, 2].map((number) => `inv_1${String(number).padStart(33, "0")}`);

const failing = service("failing", {
  go: async () => {
    throw new Error("not today");
  },
});

test("reports step functions that are still executing before it reports the attempt's failure", async () => {
  const left = new OrphanedExecutions();
  const decoder = new FrameDecoder();
  const heard: Array<readonly [session: number, type: number, ids: readonly string[]]> = [];
  const connection = new SdkNativeConnection({
    pipe: {
      write: (bytes) => {
        for (const { session, type, body } of decoder.push(bytes))
          heard.push([
            session,
            type,
            type === FrameType.AtWork ? decodeRunningStepsFrame(body).invocationIds : [],
          ]);
        return true;
      },
      end: () => {},
      destroy: () => {},
    },
    programs: new HandlerRegistry(toRuntimeDefinitions([failing])),
    environment: defaultSessionEnvironment({ log: () => {} }, { left }),
    frameBytesMax: 100_000,
    sessionsMax: 10,
    saysAtWork: true,
    onProblem: (message) => assert.fail(message),
  });
  const execution = { group: SLOW, invocationId: SLOW, completionId: 1, attempt: 1, fencingToken: 1 };
  const startedBy = { environment: {}, listenerFailed: assert.ifError };
  left.add(new StepExecution({ ...execution, startedBy, startedAt: 0, stopTimeoutMs: 0 }), 0);
  for (const [index, invocationId] of [QUICK, SLOW].entries()) {
    const writer = new FrameWriter();
    writer.appendMessage(index + 1, startMessage({ invocationId, service: "failing", handler: "go" }));
    writer.appendMessage(index + 1, INPUT);
    connection.receive(writer.take());
    while (heard.at(-1)?.[0] !== index + 1) await new Promise(setImmediate);
  }
  assert.deepEqual(heard, [
    [0, FrameType.AtWork, []],
    [1, MessageType.Error, []],
    [0, FrameType.AtWork, [SLOW]],
    [2, MessageType.Error, []],
  ]);
});

for (const ends of ["ends", "has had its time", "is cut off"]) {
  test(`a stopping process delays the failure of a timed-out step until its function ${ends}`, async () => {
    const work = Promise.withResolvers();
    const slow = service("slow", { go: (ctx) => ctx.run("deaf", () => work.promise, { timeout: "1s" }) });
    const due = new Set();
    let now = 0;
    const timers = {
      set: (ms, callback) => {
        const timer = { at: now + ms, callback };
        due.add(timer);
        return () => due.delete(timer);
      },
    };
    const pass = async (ms) => {
      now += ms;
      for (const timer of due) if (timer.at <= now && due.delete(timer)) timer.callback();
      for (let turn = 0; turn < 20; turn++) await new Promise(setImmediate);
    };
    const decoder = new FrameDecoder();
    const heard = [];
    const connection = new SdkNativeConnection({
      pipe: {
        write: (bytes) => heard.push(...decoder.push(bytes).map(({ type }) => type)) > 0,
        end: () => {},
        destroy: () => {},
      },
      programs: new HandlerRegistry(toRuntimeDefinitions([slow])),
      environment: defaultSessionEnvironment(
        { log: () => {} },
        { left: new OrphanedExecutions(), timers, elapsed: () => now },
      ),
      frameBytesMax: 100_000,
      sessionsMax: 10,
      onProblem: (message) => assert.fail(message),
    });
    const writer = new FrameWriter();
    writer.appendMessage(1, startMessage({ invocationId: SLOW, service: "slow", handler: "go" }));
    writer.appendMessage(1, INPUT);
    connection.receive(writer.take());
    await pass(0);
    const drained = connection.drain("shutting down");
    await pass(1_000);
    await pass(999);
    assert.deepEqual(heard, [MessageType.Run, FrameType.GoAway]);
    if (ends === "ends") work.resolve();
    if (ends === "is cut off") connection.close("shutting down");
    await pass(ends === "has had its time" ? 1 : 0);
    await drained;
    assert.deepEqual(heard.slice(2), [ends === "is cut off" ? FrameType.CloseSession : MessageType.Error]);
    assert.equal(due.size, 0);
  });
}
