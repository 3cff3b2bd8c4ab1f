import assert from "node:assert/strict";
import { test } from "node:test";

import { schemaExample } from "./schema-fields.ts";

test("an example has the fields that the schema requires", () => {
  const schema = {
    type: "object",
    required: ["ok", "percent", "plan", "to"],
    properties: {
      ok: { type: "boolean" },
      percent: { type: "integer", minimum: 1 },
      plan: { enum: ["small", "large"] },
      to: { type: "object", required: ["name"], properties: { name: { type: "string" } } },
      comment: { type: "string" },
    },
  };
  assert.deepEqual(JSON.parse(schemaExample(schema)), {
    ok: true,
    percent: 1,
    plan: "small",
    to: { name: "" },
  });
  for (const unknown of [undefined, {}, { $ref: "#/definitions/x" }, true])
    assert.equal(schemaExample(unknown), "");
});
