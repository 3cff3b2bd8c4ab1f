/** Tests a complete run of one target in a worker. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { supervise } from "./engine/supervisor.ts";

test("fuzzes a target in a worker and reports its coverage and corpus size", async () => {
  const findings: string[] = [];
  const report = await supervise({
    target: "values",
    seed: 1,
    ms: 60_000,
    runs: 1_000,
    writesCorpus: false,
    onFinding: (_file, text) => findings.push(text),
  });
  assert.deepEqual(findings, []);
  assert.ok(report.executions >= 1_000);
  assert.ok(report.blocks > 50 && report.corpusFiles > 5);
});
