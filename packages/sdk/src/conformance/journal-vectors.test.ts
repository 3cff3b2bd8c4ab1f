import assert from "node:assert/strict";
import { test } from "node:test";

import {
  decodeMessage,
  encodeMessage,
  messageTypeName,
  type EngineMessage,
  type SdkMessage,
  type SdkSessionPort,
} from "@holdfast/protocol";
import { until } from "@holdfast/testkit";
import {
  decodeWithProto,
  PROTO_TYPE_CODES,
  readProtocolVectors,
  type ProtoMessage,
} from "@holdfast/testkit/protocol-schema";

import { waitTicks } from "../testing/fake-engine.ts";
import { fromHex } from "./testing/hex.ts";
import { toPortableMessage } from "./testing/portable-message.ts";
import { serveProgram, type Operation } from "./testing/vector-programs.ts";

type ScriptMessage = ProtoMessage & { from: "server" | "sdk"; code: number; body: string };
type Vector = { name: string; program: Operation[]; script: Array<ScriptMessage | { execution: string }> };

const POLLING = { pauseMs: 1 };

function describe(message: SdkMessage): ProtoMessage {
  return decodeWithProto(messageTypeName(message.type), encodeMessage(toPortableMessage(message)), {
    isText: true,
  });
}

async function play({ program, script }: Vector): Promise<void> {
  const sent: ProtoMessage[] = [];
  const executions: string[] = [];
  const endpoint = serveProgram(program, (execution) => executions.push(execution));
  const server = {
    receive: (message: SdkMessage) => sent.push(describe(message)),
    closed: (reason: string) => sent.push({ type: "CloseSession", fields: { reason } }),
  };
  const assertNothingElse = async (): Promise<void> => {
    await waitTicks();
    assert.deepEqual([...sent, ...executions], []);
  };
  let session: SdkSessionPort | undefined;
  for (const entry of script) {
    if ("execution" in entry) {
      await until(() => executions.length > 0, entry.execution, POLLING);
      assert.equal(executions.shift(), entry.execution);
      continue;
    }
    const { from, code, body, ...expected } = entry;
    assert.equal(code, PROTO_TYPE_CODES.get(expected.type));
    assert.deepEqual(decodeWithProto(expected.type, fromHex(body), { isText: true }), expected);
    if (from === "sdk") {
      await until(() => sent.length > 0, expected.type, POLLING);
      assert.deepEqual(sent.shift(), expected);
      continue;
    }
    await assertNothingElse();
    const message = decodeMessage(code, fromHex(body)) as EngineMessage;
    if ("knownEntries" in message) session = endpoint.open(message, server);
    else session?.receive(message);
  }
  await assertNothingElse();
}

for (const vector of readProtocolVectors("journals") as Vector[])
  test(`journal vector: ${vector.name}`, () => play(vector));
