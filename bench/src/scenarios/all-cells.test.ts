import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { contendersNamed } from "../contenders/all-contenders.ts";
import { allCells, isParticipant } from "./all-cells.ts";

describe("the scenario table", () => {
  it("lists each combination of scenario and connection count once", () => {
    const names = allCells.map(({ scenario, connections }) => `${scenario} ${connections}`);
    assert.equal(new Set(names).size, names.length);
  });

  it("includes shared-log servers and Go handlers only in their own scenarios", () => {
    const all = contendersNamed(
      ["holdfast", "dbos", "openworkflow", "holdfast-nats", "holdfast-go"],
      undefined,
    );
    const namesIn = (wanted: string): string[] => {
      const cell = allCells.find(({ scenario }) => scenario === wanted);
      return all.filter((each) => cell !== undefined && isParticipant(each, cell)).map(({ name }) => name);
    };
    assert.deepEqual(namesIn("cluster-empty"), ["holdfast", "holdfast-nats"]);
    assert.deepEqual(namesIn("go-empty"), ["holdfast-go"]);
    assert.deepEqual(namesIn("empty"), ["holdfast", "dbos"]);
    assert.deepEqual(namesIn("embedded"), ["holdfast", "dbos", "openworkflow"]);
  });
});
