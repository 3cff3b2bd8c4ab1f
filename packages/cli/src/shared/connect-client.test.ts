import assert from "node:assert/strict";
import { test } from "node:test";

import { resolveAdminToken } from "./connect-client.ts";

test("a server's own token is never sent to another address", () => {
  const server = { HOLDFAST_ADMIN_TOKEN: "own\n" };
  const elsewhere = "https://admin.example.com";
  assert.equal(resolveAdminToken(undefined, server), "own");
  assert.equal(resolveAdminToken(elsewhere, server), "");
  for (const url of [undefined, elsewhere])
    assert.equal(resolveAdminToken(url, { ...server, HOLDFAST_TOKEN: "given" }), "given");
  assert.equal(resolveAdminToken(undefined, { ...server, HOLDFAST_TOKEN: "" }), "own");
  assert.equal(resolveAdminToken(undefined, {}), "");
});

test("a server's own token is sent to the local port that the same variables configure", () => {
  const server = { HOLDFAST_ADMIN_TOKEN: "own", HOLDFAST_ADMIN_PORT: "9170" };
  for (const host of ["localhost", "127.0.0.1", "[::1]"])
    assert.equal(resolveAdminToken(`http://${host}:9170`, server), "own");
  for (const url of [
    "http://localhost:9070",
    "http://localhost.example.com:9170",
    "http://localhost:9170@example.com",
  ])
    assert.equal(resolveAdminToken(url, server), "");
});
