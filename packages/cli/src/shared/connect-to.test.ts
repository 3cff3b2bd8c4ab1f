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

test("a server's own token is sent to the local port that the same variables configure", () => {
  const server = { HOLDFAST_ADMIN_TOKEN: "own", HOLDFAST_ADMIN_PORT: "9170" };
  for (const host of ["localhost", "127.0.0.1", "[::1]"])
    assert.equal(adminTokenFor(`http://${host}:9170`, server), "own");
  for (const url of [
    "http://localhost:9070",
    "http://localhost.example.com:9170",
    "http://localhost:9170@example.com",
  ])
    assert.equal(adminTokenFor(url, server), "");
});
