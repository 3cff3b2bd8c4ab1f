import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { HoldfastError } from "@holdfast/protocol";

import { shape, DocumentCodec } from "./document-codec.ts";

type Queue = {
  readonly items: ReadonlyArray<{ readonly id: string; readonly state?: "new" | "sent" }>;
  readonly totals: Record<string, readonly [number, number | boolean]>;
};

const QUEUE = new DocumentCodec<Queue>({
  name: "queue",
  shape: shape.object<Queue>({
    items: shape.array(shape.object({ id: shape.string, state: shape.optional(shape.oneOf("new", "sent")) })),
    totals: shape.record(shape.tuple(shape.number, shape.either(shape.number, shape.boolean))),
  }),
  upgrades: [
    (ids: string[]) => ({ items: ids.map((id) => ({ id })) }),
    (queue: object) => ({ ...queue, totals: {} }),
  ],
});

describe("a stored document", () => {
  it("is written with its version and read without it", () => {
    const queue: Queue = { items: [{ id: "a", state: "new" }], totals: { a: [1, true] } };
    const text = QUEUE.write(queue);
    assert.deepEqual(JSON.parse(text), { version: 3, ...queue });
    assert.deepEqual(QUEUE.read("queue/1", text), queue);
  });

  it("is upgraded from every earlier version, and is version 1 if it has none", () => {
    for (const text of ['["a"]', '{"version":2,"items":[{"id":"a"}]}'])
      assert.deepEqual(QUEUE.read("queue/1", text), { items: [{ id: "a" }], totals: {} });
  });

  for (const [text, reason] of [
    ['{"version":4}', "it has version 4, and this server reads versions up to 3"],
    ['{"version":"3"}', 'the field "version" is invalid'],
    ['{"version":0}', 'the field "version" is invalid'],
    ['{"version":3,"it', "it is not valid JSON"],
    ["null", "its content is not valid for version 1"],
    ["[7]", 'the field "items.0.id" is missing or invalid'],
    ['{"version":3,"items":[{"id":"a","state":"lost"}]}', 'the field "items.0.state" is missing or invalid'],
    ['{"version":3,"items":[]}', 'the field "totals" is missing or invalid'],
    ['{"version":3,"items":[],"totals":{"a":[1]}}', 'the field "totals.a" is missing or invalid'],
    ['{"version":3,"items":[],"totals":{"a":[1,"2"]}}', 'the field "totals.a.1" is missing or invalid'],
  ] as const)
    it(`is rejected: ${text}`, () => {
      const message = `The stored queue "queue/1" cannot be read: ${reason}`;
      assert.throws(() => QUEUE.read("queue/1", text), { code: "document-unreadable", message });
      assert.ok(QUEUE.tryRead("queue/1", text) instanceof HoldfastError);
    });
});
