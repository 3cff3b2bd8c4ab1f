import assert from "node:assert/strict";
import { test } from "node:test";

import {
  AsyncStack,
  "Map.groupBy" as mapGroupBy,
  "Object.groupBy" as objectGroupBy,
  SyncStack,
} from "./older-node.mjs";

test("the groupBy polyfills return what the built-ins return", () => {
  const items = new Set([1, "1", "__proto__", Number.NaN, undefined, 2]);
  for (const keyOf of [(item) => item, (_, index) => index % 2]) {
    assert.deepEqual(mapGroupBy(items, keyOf), Map.groupBy(items, keyOf));
    assert.deepEqual(objectGroupBy(items, keyOf), Object.groupBy(items, keyOf));
  }
});

for (const [Polyfill, BuiltIn, symbol] of [
  [SyncStack, DisposableStack, Symbol.dispose],
  [AsyncStack, AsyncDisposableStack, Symbol.asyncDispose],
] as const) {
  test(`the polyfill of ${BuiltIn.name} has every member, and disposes in the same order`, async () => {
    for (const name of Object.getOwnPropertyNames(BuiltIn.prototype)) assert.ok(name in new Polyfill(), name);
    assert.deepEqual(await trace(new Polyfill(), symbol), await trace(new BuiltIn(), symbol));
  });
}

async function trace(stack, symbol) {
  const events = [];
  stack.use({ [Symbol.dispose]: () => events.push("sync only") });
  stack.use({
    [Symbol.dispose]: () => events.push("sync"),
    [Symbol.asyncDispose]: async () => events.push("async"),
  });
  stack.use(undefined);
  stack.defer(() => assert.fail("not closed"));
  events.push(stack.adopt(7, (value) => events.push(value)));
  const moved = stack.move();
  await stack[symbol]();
  events.push(stack.disposed, moved.disposed);
  await assert.rejects(async () => moved[symbol](), /not closed/);
  await moved[symbol]();
  assert.throws(() => moved.defer(() => {}), ReferenceError);
  return events;
}
