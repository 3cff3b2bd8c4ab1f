/** What an engine is told about functions of steps that outlive their attempt. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { decodeAtWork, FrameDecoder, FrameType, FrameWriter, MessageType } from "@holdfast/protocol";

import { definitionsIn } from "../definition/definition.ts";
import { systemEnvironment } from "../replay/environment.ts";
import { Execution, LeftExecutions } from "../replay/executions.ts";
import { service } from "../services/service.ts";
import { INPUT, startOf } from "../testing/messages.ts";
import { NativeConnection } from "./native-connection.ts";
import { ProgramTable } from "./program-table.ts";

const [SLOW = "", QUICK = ""] = [1, 2].map((number) => `inv_1${String(number).padStart(33, "0")}`);

const failing = service("failing", {
  go: async () => {
    throw new Error("not today");
  },
});

test("an engine hears before an attempt's failure that functions of its steps are still executing", async () => {
  const left = new LeftExecutions();
  const decoder = new FrameDecoder();
  const heard: Array<readonly [session: number, type: number, ids: readonly string[]]> = [];
  const connection = new NativeConnection({
    pipe: {
      write: (bytes) => {
        for (const { session, type, body } of decoder.push(bytes))
          heard.push([session, type, type === FrameType.AtWork ? decodeAtWork(body).invocationIds : []]);
        return true;
      },
      end: () => {},
      destroy: () => {},
    },
    programs: new ProgramTable(definitionsIn([failing])),
    environment: systemEnvironment({ log: () => {} }, { left }),
    frameBytesMax: 100_000,
    sessionsMax: 10,
    saysAtWork: true,
    onProblem: (message) => assert.fail(message),
  });
  const execution = { group: SLOW, invocationId: SLOW, completionId: 1, attempt: 1, fencingToken: 1 };
  left.add(new Execution({ ...execution, startedAt: 0, stopTimeoutMs: 0 }), 0);
  for (const [index, invocationId] of [QUICK, SLOW].entries()) {
    const writer = new FrameWriter();
    writer.appendMessage(index + 1, startOf({ invocationId, service: "failing", handler: "go" }));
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
