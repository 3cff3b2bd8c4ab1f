import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";

import { mutate } from "./apply-mutant.ts";
import { mutants } from "./mutants.ts";

const ROOT = new URL("../../../../", import.meta.url);

describe("the seeded bugs", () => {
  for (const mutant of mutants) {
    it(`${mutant.name} matches exactly one location in the product`, () => {
      const source = readFileSync(new URL(mutant.file, ROOT), "utf8");
      assert.notEqual(mutate(source, mutant), source);
    });
  }

  it("are rejected if they match no location or more than one", () => {
    const mutant = { name: "m", breaks: "", file: "f", find: "x", replace: "y" };
    assert.throws(() => mutate("no place", mutant), /must match exactly one location/);
    assert.throws(() => mutate("x and x", mutant), /it matches 2/);
  });
});
