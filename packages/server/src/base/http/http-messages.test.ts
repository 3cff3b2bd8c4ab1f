import assert from "node:assert/strict";
import { it } from "node:test";

import { newRequestId } from "./http-messages.ts";

it("creates request IDs that have no secret in common", () => {
  const [one, other] = [newRequestId(), newRequestId()];
  assert.notEqual(one.slice(0, 16), other.slice(0, 16));
});
