import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { describe, it } from "node:test";

import { parseSync } from "oxc-parser";

import { mutate } from "./apply-mutant.ts";
import { mutants } from "./mutants.ts";
import { RARE_MUTANTS } from "./rare-mutants.ts";
import { MUTANT_PLANS, readReproduction } from "./saved-plans.ts";

const ROOT = new URL("../../../../", import.meta.url);

/** Semantic errors include references to undeclared private names. */
function parseErrors(file: string, source: string): string[] {
  return parseSync(file, source, { showSemanticErrors: true }).errors.map((error) => error.message);
}

describe("the seeded bugs", () => {
  for (const mutant of mutants) {
    it(`${mutant.name} matches exactly one location in the product and produces valid syntax`, () => {
      const source = readFileSync(new URL(mutant.file, ROOT), "utf8");
      const mutated = mutate(source, mutant);
      assert.notEqual(mutated, source);
      assert.deepEqual(parseErrors(mutant.file, mutated), []);
      // The replacement is not type-checked, so a renamed member would read as undefined.
      const members = mutant.replace.match(/(?<=\bthis\.)\w+/g) ?? [];
      assert.deepEqual(
        members.filter((name) => !new RegExp(`\\b${name}\\b`).test(source)),
        [],
      );
    });
  }

  it("have a saved plan unless they are listed as rare", () => {
    const unsaved = mutants.filter((each) => readReproduction(each) === undefined).map(({ name }) => name);
    assert.deepEqual(new Set(unsaved), new Set(RARE_MUTANTS));
  });

  it("leave no saved plan behind when they are removed", () => {
    const files = new Set(mutants.map(({ name }) => `${name}.json`));
    assert.deepEqual(
      readdirSync(MUTANT_PLANS).filter((file) => !files.has(file)),
      [],
    );
  });

  it("are rejected if they contain a syntax error or an undeclared private name", () => {
    assert.equal(parseErrors("a.ts", "class A { #a = 1; b() { return this.#a; } }").length, 0);
    assert.equal(parseErrors("a.ts", "class A { b() { return this.#a; } }").length, 1);
    assert.equal(parseErrors("a.ts", "class A {").length, 1);
  });

  it("are rejected if they match no location or more than one", () => {
    const mutant = { name: "m", breaks: "", file: "f", find: "x", replace: "y" };
    assert.throws(() => mutate("no place", mutant), /must match exactly one location/);
    assert.throws(() => mutate("x and x", mutant), /it matches 2/);
  });
});
