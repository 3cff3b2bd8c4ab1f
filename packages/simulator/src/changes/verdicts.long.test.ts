import assert from "node:assert/strict";
import { it } from "node:test";

import { compareVerdicts, problemsOf } from "./verdicts.ts";

it("the check says of thousands of changed programs what then happens, others in each turn", async () => {
  const turn = process.env["HOLDFAST_TURN"];
  const tally = await compareVerdicts(`long${turn?.[0] ?? ""}`, turn === undefined ? 25_000 : 5_000);
  assert.deepEqual(problemsOf(tally), []);
});
