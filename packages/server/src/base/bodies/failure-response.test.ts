import assert from "node:assert/strict";
import { it } from "node:test";

import { decodeValue } from "@holdfast/protocol";

import { failureResponse } from "./failure-response.ts";

it("keeps the mark of an exact integer in the data of an error", () => {
  const failure = { code: 400, message: "failed" };
  const { json } = failureResponse(Buffer.from("[9007199254740993\t \t  \t,2]"), { failure, hasData: true });
  assert.deepEqual(decodeValue(json).details.data, [9007199254740993n, 2]);
});

it("does not say that a handler did not run if it passes on the expiry of its callee", () => {
  const failure = { code: 429, message: "Expired", metadata: [["holdfast.code", "queue-expired"]] };
  const { json } = failureResponse(Buffer.of(), { failure, hasData: false, isUnstarted: false });
  assert.match(decodeValue(json).hint, /^The handler failed/);
});
