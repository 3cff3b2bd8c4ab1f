import assert from "node:assert/strict";
import { test } from "node:test";

import { parseCallTarget } from "./call-target.ts";

test("a two-part target is a service and a handler", () => {
  const { ref, keyArgs } = parseCallTarget("greeter/greet", undefined);
  assert.deepEqual([ref.service, ref.handler, ref.kind, keyArgs], ["greeter", "greet", "plain", []]);
});

test("everything between the service and the handler is the key, including slashes", () => {
  assert.deepEqual(parseCallTarget("deploy/shop@42/run", undefined).keyArgs, ["shop@42"]);
  assert.deepEqual(parseCallTarget("files/a/b/c/read", undefined).keyArgs, ["a/b/c"]);
  assert.deepEqual(parseCallTarget("files/read", "..").keyArgs, [".."]);
});

test("an invalid target is rejected", () => {
  for (const text of ["greeter", "/greet", "greeter/", ""])
    assert.throws(() => parseCallTarget(text, undefined));
  assert.throws(() => parseCallTarget("files/a/read", "b"), /already contains a key/);
});
