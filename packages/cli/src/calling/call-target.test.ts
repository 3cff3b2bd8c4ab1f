import assert from "node:assert/strict";
import { test } from "node:test";

import { callTarget } from "./call-target.ts";

test("a two-part target is a service and a handler", () => {
  const { ref, keyArgs } = callTarget("greeter/greet", undefined);
  assert.deepEqual([ref.service, ref.handler, ref.kind, keyArgs], ["greeter", "greet", "plain", []]);
});

test("everything between the service and the handler is the key, including slashes", () => {
  assert.deepEqual(callTarget("deploy/shop@42/run", undefined).keyArgs, ["shop@42"]);
  assert.deepEqual(callTarget("files/a/b/c/read", undefined).keyArgs, ["a/b/c"]);
  assert.deepEqual(callTarget("files/read", "..").keyArgs, [".."]);
});

test("an invalid target is rejected", () => {
  for (const text of ["greeter", "/greet", "greeter/", ""]) assert.throws(() => callTarget(text, undefined));
  assert.throws(() => callTarget("files/a/read", "b"), /already contains a key/);
});
