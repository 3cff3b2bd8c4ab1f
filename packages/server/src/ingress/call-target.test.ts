import assert from "node:assert/strict";
import { test } from "node:test";

import { resolveCallPath } from "./call-target.ts";

/** Returns the address of a path, or its error, for a workflow with these handlers. */
function resolve(handlers: readonly object[], path: string, hidesPrivate: boolean) {
  const row = {
    manifest: { name: "deploy", kind: "workflow" },
    handlers: new Map(handlers.map((handler) => [handler.name, handler])),
  };
  try {
    return resolveCallPath(
      { service: () => row, retirement: () => undefined },
      path.split("/"),
      hidesPrivate,
    );
  } catch ({ code, message, hint, details }) {
    return { code, message, hint, details };
  }
}

const status = { name: "status", kind: "shared" };
const hidden = [
  { name: "run", kind: "run", ingressPrivate: true },
  { name: "send", kind: "shared", ingressPrivate: true },
];

test("the error for an incomplete target does not reveal private handlers", () => {
  for (const path of ["deploy/shop-46", "deploy/shop-46/send", "deploy/run", "deploy/run/send"])
    assert.deepEqual(resolve([status, ...hidden], path, true), resolve([status], path, true), path);
});

test("the hint for an incomplete target suggests only public handlers, even without authentication", () => {
  assert.equal(
    resolve([status, ...hidden], "deploy/shop-46", false).hint,
    "Add the handler: deploy/shop-46/HANDLER. Available handlers: status.",
  );
});

test("the hint for an incomplete target quotes only a key that needs no encoding", () => {
  assert.match(resolve([status], "deploy/a@b.c", false).hint, / deploy\/a@b\.c\/HANDLER\./);
  assert.match(resolve([status], "deploy/a b?c", false).hint, / deploy\/KEY\/HANDLER\./);
});

test('a handler named "send" can be called', () => {
  const { handler, key, mode } = resolve([{ name: "send", kind: "shared" }], "deploy/shop-46/send", true);
  assert.deepEqual([handler.name, key, mode], ["send", "shop-46", "call"]);
});
