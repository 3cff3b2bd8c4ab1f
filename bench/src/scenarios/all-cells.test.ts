import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { contendersNamed } from "../contenders/all-contenders.ts";
import { allCells, takesPart } from "./all-cells.ts";

describe("the table of scenarios", () => {
  it("has every scenario once at each number of connections", () => {
    const names = allCells.map(({ scenario, connections }) => `${scenario} ${connections}`);
    assert.equal(new Set(names).size, names.length);
  });

  it("measures servers that share a log beside one, and nowhere else", () => {
    const all = contendersNamed(["holdfast", "dbos", "openworkflow", "holdfast-nats"], undefined);
    const namesIn = (wanted: string): string[] => {
      const cell = allCells.find(({ scenario }) => scenario === wanted);
      return all.filter((each) => cell !== undefined && takesPart(each, cell)).map(({ name }) => name);
    };
    assert.deepEqual(namesIn("cluster-empty"), ["holdfast", "holdfast-nats"]);
    assert.deepEqual(namesIn("empty"), ["holdfast", "dbos"]);
    assert.deepEqual(namesIn("embedded"), ["holdfast", "dbos", "openworkflow"]);
  });
});
