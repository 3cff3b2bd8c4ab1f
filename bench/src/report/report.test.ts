import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { fileURLToPath } from "node:url";

import { readSection } from "@holdfast/testkit";

import { combineRounds } from "./figures.ts";
import { figuresMarkdown } from "./markdown.ts";
import { scenarioText } from "./table.ts";
import { BENCHMARKS_PAGE, readResults } from "./write-report.ts";

const RESULTS = fileURLToPath(new URL("../../results/", import.meta.url));

describe("the report", () => {
  it("in docs/internals/benchmarks.md matches the results in bench/results", () => {
    const runs = readdirSync(RESULTS)
      .toSorted()
      .map((name) => readResults(join(RESULTS, name)));
    const hint = "npm run bench -- --report bench/results writes the tables";
    assert.equal(readSection("figures", BENCHMARKS_PAGE), figuresMarkdown(runs), hint);
  });

  it("shows only the last measurement of each scenario", () => {
    const earlier = readResults(join(RESULTS, readdirSync(RESULTS)[0] ?? ""));
    const later = { ...structuredClone(earlier), date: "2099-01-01" };
    assert.equal(figuresMarkdown([earlier, later]), figuresMarkdown([later]));
  });

  it("adds the Go scenarios, with the peak memory of all rounds, and keeps the other rows", () => {
    const earlier = readResults(join(RESULTS, "2026-12-20-amd-epyc-2-cores.json"));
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
    const [before = "", after = ""] = figuresMarkdown([earlier, { ...earlier, scenarios: [scenario] }]).split(
      "### Go handlers",
    );
    assert.ok(figuresMarkdown([earlier]).startsWith(before));
    assert.match(after, /\| go-empty @ 50 \| holdfast-go \|.* 37(\.0)? \|/);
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
