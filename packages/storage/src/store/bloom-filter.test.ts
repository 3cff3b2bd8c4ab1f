import assert from "node:assert/strict";
import { describe, it } from "node:test";

import * as fc from "fast-check";

import { BloomFilter } from "./bloom-filter.ts";

describe("the key filter", () => {
  it("reports every added key as present", async () => {
    await fc.assert(
      fc.property(fc.array(fc.string({ unit: "binary" })), (keys) => {
        const filter = new BloomFilter();
        for (const key of keys) filter.add(key);
        assert.ok(keys.every((key) => filter.mayContain(key)));
      }),
    );
  });

  it("still reports all added keys after growing, with few false positives", () => {
    const filter = new BloomFilter();
    const count = 200_000;
    for (let index = 0; index < count; index++) filter.add(`Workflow\u0000key-${index}`);
    let mistakes = 0;
    for (let index = 0; index < count; index++) {
      assert.ok(filter.mayContain(`Workflow\u0000key-${index}`));
      if (filter.mayContain(`Workflow\u0000other-${index}`)) mistakes += 1;
    }
    assert.ok(mistakes < count / 50, `${mistakes} of ${count}`);
    assert.ok(filter.byteLength < count * 4, `${filter.byteLength} bytes`);
  });

  it("does not grow with keys that are added again", () => {
    const filter = new BloomFilter();
    const bytes = filter.byteLength;
    for (let round = 0; round < 100_000; round++) filter.add(`key-${round % 100}`);
    assert.equal(filter.byteLength, bytes);
  });

  it("reports no key as present when it is empty", () => {
    assert.ok(!new BloomFilter().mayContain(""));
  });
});
