import assert from "node:assert/strict";
import { it } from "node:test";

import { parseEndpointManifest } from "./discovery.ts";

const ID = "9223372036854775807";
const ORDER = `{"id":${ID},"count":2}`;

function manifestText(handlerFields: string, exactIntegers = "true"): string {
  const services = `[{"name":"orders","kind":"service","handlers":[{"name":"load","kind":"plain",${handlerFields}}]}]`;
  return `{"wires":["native"],"sdk":"other/1","runtime":"other/1","exactIntegers":${exactIntegers},"services":${services}}`;
}

it("keeps a large integer in the input of a declared schedule", () => {
  const text = manifestText(`"inputSchema":{"maximum":${ID}},"schedules":[{"every":"1h","input":${ORDER}}]`);
  const [load] = parseEndpointManifest("http://there", text).services[0].handlers;
  assert.deepEqual(load.schedules[0].input, { id: { $bigint: ID }, count: 2 });
  assert.equal(typeof load.inputSchema.maximum, "number");
});

it("rejects a manifest in which exactIntegers is not true", () => {
  const text = manifestText('"documentation":""', '"yes"');
  assert.throws(() => parseEndpointManifest("http://there", text), { code: "deployment-incompatible" });
});

it("accepts the encoded input of a schedule only if it has the value of the input", () => {
  const parse = (inputs: unknown) =>
    parseEndpointManifest(
      "http://there",
      manifestText(
        `"schedules":[{"every":"1h","input":[1]}],"certain":{"encodedScheduleInputs":${JSON.stringify(inputs)}}`,
      ),
    );
  for (const inputs of [["[ 1]"], [null]]) parse(inputs);
  for (const inputs of [["[2]"], ["["], [[1]], [null, "[1]"], "[1]"])
    assert.throws(() => parse(inputs), { code: "deployment-incompatible" });
});
