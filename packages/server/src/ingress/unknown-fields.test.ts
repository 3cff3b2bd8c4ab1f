import assert from "node:assert/strict";
import { test } from "node:test";

import { FakeEngine, manifestOf } from "../runtime/engine/testing/fake-engine.ts";
import { registration } from "../runtime/processor/testing/partition-harness.ts";
import { toKafkaCall } from "./kafka/record-to-call.ts";
import { sendAsOperator } from "./operator-send.ts";
import { DEPLOYMENT, settings } from "./testing/ingress-harness.ts";

const item = { type: "object", properties: { app: { type: "string" } }, additionalProperties: false };
const certain = { input: { schema: { type: "array", items: item }, isRequired: true } };
const manifest = manifestOf([
  { name: "billing", kind: "service", handlers: [{ name: "record", kind: "plain", certain }] },
]);
const target = { service: "billing", handler: "record" };

/** Returns the senders whose input the server accepts. */
async function acceptedSenders(flags: object, input: string): Promise<string[]> {
  const engine = await FakeEngine.open();
  await engine.propose(registration(DEPLOYMENT, "http://localhost:9080", { ...manifest, ...flags }));
  const body = Buffer.from(input);
  const send = (name: string, row?: object) =>
    sendAsOperator(engine, settings, { ...target, body }, row).then(
      () => [name],
      (error) => (error.code === "input-invalid" ? [] : Promise.reject(error)),
    );
  const record = { partition: 0, offset: 0n, timestamp: 0n, key: null, value: body, headers: [] };
  const { invalidReason } = await toKafkaCall(
    engine,
    settings,
    { ...target, id: "s", topic: "t" },
    record,
    [],
  );
  return [
    ...(await send("outbox", { source: { kind: "outbox", id: "1" }, documents: [], replyTo: "r" })),
    ...(await send("operator")),
    ...(invalidReason === undefined ? ["kafka"] : []),
  ];
}

test("the unknown struct fields of outbox rows and Kafka records are left to the handler", async () => {
  assert.deepEqual(await acceptedSenders({ evolvesStructs: true }, '[{"region":""}]'), ["outbox", "kafka"]);
  assert.deepEqual(await acceptedSenders({ evolvesStructs: true }, '[{"app":1}]'), []);
  assert.deepEqual(await acceptedSenders({}, '[{"region":""}]'), []);
});
