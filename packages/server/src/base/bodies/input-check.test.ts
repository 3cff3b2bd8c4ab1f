import assert from "node:assert/strict";
import { it } from "node:test";

import { checkInput } from "./input-check.ts";

const closed = (properties: object) => ({ type: "object", properties, additionalProperties: false });
const schema = closed({ App: { type: "string" }, Owner: closed({ Name: { type: "string" } }) });

function check(value: object): void {
  const input = { what: { service: "shop", handler: "deploy" }, certain: { schema, isRequired: false } };
  checkInput(Buffer.from(JSON.stringify(value)), undefined, input, 10);
}

it("names an unknown field, but not the objects that contain it", () => {
  assert.throws(() => check({ app: 1 }), {
    code: "input-invalid",
    message: /at \/app: Unknown field\.[^(]*$/,
  });
  assert.throws(() => check({ Owner: { name: "ada" } }), {
    message: /at \/Owner\/name: Unknown field\.[^(]*$/,
  });
});

it("does not report a declared field with an invalid value as unknown", () => {
  assert.throws(() => check({ App: 1 }), { message: /at \/App: [^(]*$/ });
  assert.throws(() => check({ App: 1, app: 1 }), { message: /at \/App: .*\(and 1 more\)$/ });
});
