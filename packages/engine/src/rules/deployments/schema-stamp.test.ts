import assert from "node:assert/strict";
import { test } from "node:test";

import { service } from "../../testing/manifest-builders.ts";
import { World } from "../../testing/test-world.ts";
import { addSchemaToStartMessage } from "./schema-stamp.ts";

function mail(fingerprints) {
  const manifest = service("mail", ["send"]);
  return { ...manifest, handlers: manifest.handlers.map((each) => ({ ...each, certain: { fingerprints } })) };
}

// Registration does not check fingerprints, so a stored manifest can have any JSON value there.
for (const [fingerprints, stamp, acceptedBy] of [
  [{ input: "a", promises: "b" }, "a b 1.0", { input: "a", promises: "b" }],
  [{ input: "a" }, "a undefined 1.0", { input: "a", promises: "undefined" }],
  [{ input: 7, promises: null }, "7 null 1.0", { input: "7", promises: "null" }],
  ["a", "undefined undefined 1.0", { input: "undefined", promises: "undefined" }],
  [null, "", undefined],
] as const)
  test(`the fingerprints ${JSON.stringify(fingerprints)} have the stamp "${stamp}"`, () => {
    const w = new World();
    w.register([mail(fingerprints)], { id: "first" });
    const [input] = w.tables.journal(w.tables.invocations.get(w.invoke("mail/send")));
    assert.equal(input.cause, stamp);
    const startOn = (deployment) => {
      const start = { deployment, service: "mail", handler: "send" };
      addSchemaToStartMessage(w.tables, start, input);
      return [start.acceptedBy, start.isCodeReplaced];
    };
    assert.deepEqual(startOn("first"), [acceptedBy, undefined]);
    w.register([mail({ input: "c", promises: "" })], { id: "second" });
    assert.deepEqual(startOn("second"), [acceptedBy ?? { input: "", promises: "" }, true]);
  });
