import assert from "node:assert/strict";
import { test } from "node:test";

test("two tests that look in the same place get different ports, although nothing listens on them", async () => {
  // Two copies of the module begin at the same port, as two processes may.
  const [one, other] = await Promise.all([import("./free-port.ts?one"), import("./free-port.ts?other")]);
  assert.notEqual(await one.freePort(), await other.freePort());
});
