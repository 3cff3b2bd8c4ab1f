import assert from "node:assert/strict";
import { test } from "node:test";

test("two tests that start at the same offset get different ports, even though nothing listens on them", async () => {
  // Two copies of the module start at the same port, as two processes might.
  const [one, other] = await Promise.all([import("./free-port.ts?one"), import("./free-port.ts?other")]);
  assert.notEqual(await one.freePort(), await other.freePort());
});
