import assert from "node:assert/strict";
import { test } from "node:test";

import { documentRowKey } from "../tables/tables.ts";
import { service } from "../testing/manifest-builders.ts";
import { World } from "../testing/test-world.ts";

test("documents are stored only if their record is accepted and changes something", () => {
  const w = new World({ services: [service("mail", ["send"])] });
  const textOf = (name: string): string | undefined => w.tables.documents.get(documentRowKey(name))?.text;
  const keep = (body: Parameters<World["apply"]>[0], key: string, text?: string): void =>
    void w.apply(body, [{ key, text }]);
  const id = w.invoke("mail/send");

  keep({ kind: "pause", id }, "a", "paused");
  keep({ kind: "pause", id }, "b", "it was paused already");
  keep({ kind: "pause", id: "nobody" }, "c", "there is no such invocation");
  assert.deepEqual(["a", "b", "c"].map(textOf), ["paused", undefined, undefined]);

  w.checkpoint();
  w.restart();
  assert.equal(textOf("a"), "paused");
  keep({ kind: "keep-documents" }, "a", "still so");
  assert.equal(textOf("a"), "still so");
  w.restart();
  keep({ kind: "keep-documents" }, "a");
  keep({ kind: "keep-documents" }, "never there");
  w.checkpoint();
  w.restart();
  assert.equal(textOf("a"), undefined);
});
