import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { fileURLToPath } from "node:url";

import { readSection } from "@holdfast/testkit";

import { combineRounds } from "./figures.ts";
import { figuresMarkdown } from "./markdown.ts";
import { scenarioText } from "./table.ts";
import { BENCHMARKS_PAGE, readResults } from "./write-report.ts";

const RESULTS = fileURLToPath(new URL("../../results.json", import.meta.url));

describe("the report", () => {
  it("in docs/internals/benchmarks.md matches bench/results.json", () => {
    const hint = "npm run bench -- --report bench/results.json writes the tables";
    assert.equal(readSection("figures", BENCHMARKS_PAGE), figuresMarkdown(readResults(RESULTS)), hint);
  });

  it("shows the Go scenarios with the peak memory of all rounds, and omits empty sections", () => {
    const figures = combineRounds(
      [20, 21, 37].map((mebibytes, round) => ({ round, value: 9, handlersPeakBytes: mebibytes * 2 ** 20 })),
    );
    assert.ok(figures !== undefined);
    const scenario = {
      name: "go-empty",
      title: "empty handler, in Go",
      connections: 50,
      unit: "calls/s",
      better: "higher",
      peers: { "holdfast-go": figures },
      ratio: {},
    } as const;
    const text = figuresMarkdown({ ...readResults(RESULTS), scenarios: [scenario] });
    assert.deepEqual(text.match(/^### .*/gm), ["### Go handlers", "### Machine and versions"]);
    assert.match(text, /\| go-empty @ 50 \| holdfast-go \|.* 37(\.0)? \|/);
  });

  it("prints absent contenders and failures", () => {
    const text = scenarioText({
      name: "empty",
      title: "empty handler",
      connections: 50,
      unit: "calls/s",
      better: "higher",
      peers: { restate: { failed: "status 500: no\nand more" }, dbos: { absent: "no PostgreSQL" } },
      ratio: {},
    });
    assert.match(text, /restate +FAILED: status 500: no\n/);
    assert.match(text, /dbos +n\/a: no PostgreSQL$/);
  });

  it("combines rounds into medians and keeps the worst latency", () => {
    const combined = combineRounds([
      { round: 0, value: 10, latency: { p50: 1, p99: 2, p999: 3, max: 9 }, extra: { a: 1 } },
      { round: 1, value: 30, latency: { p50: 3, p99: 4, p999: 5, max: 6 }, extra: { a: 3 } },
    ]);
    assert.equal(combined?.median, 20);
    assert.deepEqual(combined?.latency, { p50: 2, p99: 3, p999: 4, max: 9 });
    assert.deepEqual(combined?.extra, { a: 2 });
    assert.equal(combineRounds([]), undefined);
  });
});
