import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { THEMES } from "../themes.ts";
import { rotationOf, seedAt } from "./rotation.ts";

describe("the seeds of a batch", () => {
  it("are numbered consecutively for each base, and every fifth runs a cluster", () => {
    const rotation = rotationOf("a", { withThemes: false });
    assert.deepEqual(
      Array.from({ length: 11 }, (_, position) => seedAt(rotation, position).seed),
      ["a-0", "a-1", "a-2", "a-3", "cluster-a-0", "a-4", "a-5", "a-6", "a-7", "cluster-a-1", "a-8"],
    );
  });

  it("can include every theme", () => {
    const rotation = rotationOf("a", { withThemes: true });
    for (const base of [
      "a",
      "cluster-a",
      "cluster-streams-a",
      ...Object.keys(THEMES).map((name) => `${name}-a`),
    ])
      assert.ok(rotation.includes(base), base);
  });

  it("are of one kind if the base names a theme or a cluster", () => {
    for (const base of ["rates", "rates-a", "cluster-a"])
      assert.deepEqual(rotationOf(base, { withThemes: true }), [base]);
  });
});
