import assert from "node:assert/strict";
import { it } from "node:test";

import { finalVerdict } from "./replay-check-baseline.ts";

it("does not report an error after a timeout as compatible if the current code cannot replay the journal", () => {
  const outlook = {
    end: "error",
    isPartial: true,
    needsBaseline: true,
    hasWaited: true,
    current: ["signal:approved"],
    waits: ["signal:approved"],
    ahead: [],
    untaken: [],
    failure: { name: "TerminalError", message: "late", isTerminal: true, timers: 1, followsTimeout: true },
  };
  const verdict = { kind: "cannot-tell", cause: "no-baseline", reason: "", edit: "", outlook };
  assert.equal(finalVerdict(verdict, outlook).kind, "goes-on");
  const { kind, cause } = finalVerdict(verdict, "incompatible");
  assert.deepEqual([kind, cause], ["cannot-tell", "throws"]);
});

it("reports a schema that rejects more values with the same name than the current schema does", () => {
  const outlook = (count: number) => ({
    end: "wait",
    needsBaseline: true,
    current: [],
    waits: [],
    ahead: [],
    untaken: [],
    rejected: Array.from({ length: count }, () => 'signal "paid"'),
  });
  const kindOf = (count: number): string =>
    finalVerdict(
      { kind: "cannot-tell", cause: "no-baseline", reason: "", outlook: outlook(count) },
      outlook(2),
    ).kind;
  assert.deepEqual([1, 2, 3].map(kindOf), ["goes-on", "goes-on", "stops"]);
});
