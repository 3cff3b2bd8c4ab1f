import assert from "node:assert/strict";
import { test } from "node:test";

import { adminTokenFor } from "./connect-to.ts";

test("a server's own token is never sent to another address", () => {
  const server = { HOLDFAST_ADMIN_TOKEN: "own\n" };
  const elsewhere = "https://admin.example.com";
  assert.equal(adminTokenFor(undefined, server), "own");
  assert.equal(adminTokenFor(elsewhere, server), "");
  for (const url of [undefined, elsewhere])
    assert.equal(adminTokenFor(url, { ...server, HOLDFAST_TOKEN: "given" }), "given");
  assert.equal(adminTokenFor(undefined, { ...server, HOLDFAST_TOKEN: "" }), "own");
  assert.equal(adminTokenFor(undefined, {}), "");
});
