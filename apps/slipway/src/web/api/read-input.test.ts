import assert from "node:assert/strict";
import { it } from "node:test";

import { readJson } from "./read-input.ts";

it("rejects a deeply nested body with status 400", async () => {
  const body = `{"settings":${"[".repeat(50_000)}${"]".repeat(50_000)}}`;
  const request = new Request("http://localhost", { method: "POST", body });
  await assert.rejects(readJson(request), { status: 400, message: /nested/ });
});
