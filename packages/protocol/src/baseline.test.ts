import assert from "node:assert/strict";
import { it } from "node:test";

import { conclude } from "./baseline.ts";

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
  assert.equal(conclude(verdict, outlook, false).kind, "goes-on");
  const { kind, cause } = conclude(verdict, "incompatible", false);
  assert.deepEqual([kind, cause], ["cannot-tell", "throws"]);
});
