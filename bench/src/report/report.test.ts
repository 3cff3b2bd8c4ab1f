import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, it } from "node:test";
import { fileURLToPath } from "node:url";

import { readSection } from "@holdfast/testkit";

import { combineRounds } from "./figures.ts";
import { figuresMarkdown } from "./markdown.ts";
import { scenarioText } from "./table.ts";
import { BENCHMARKS_PAGE, readResults, sectionOf, writeReport } from "./write-report.ts";

const RESULTS = fileURLToPath(new URL("../../results.json", import.meta.url));

describe("the report", () => {
  it("in docs/internals/benchmarks.md matches each result file in bench", () => {
    const files = globSync("results*.json", { cwd: dirname(RESULTS) });
    assert.ok(files.includes("results.json"));
    for (const file of files) {
      const expected = figuresMarkdown(readResults(join(dirname(RESULTS), file)));
      const hint = `npm run bench -- --report bench/${file} writes the tables`;
      assert.equal(readSection(sectionOf(file), BENCHMARKS_PAGE), expected, hint);
    }
  });

  it("rejects a result file that has no section in the page", () => {
    assert.throws(() => writeReport("other.json"), /has no section <!-- other:begin -->/);
  });

  it("shows both sizes of a growth scenario for every contender, in a section of its own", () => {
    const figures = (bytesAtTenth, bytes) =>
      combineRounds([
        { round: 0, value: bytes, extra: { bytesAtTenth, bytes, bytesGrowth: bytes / bytesAtTenth } },
      ]);
    const scenario = {
      name: "growth-polling",
      title: "a polling loop",
      connections: 0,
      unit: "bytes",
      better: "lower",
      holdfast: figures(200, 2_000),
      peers: { restate: figures(100, 150) },
      ratio: { restate: { min: 0.075, median: 0.075, max: 0.075 } },
    } as const;
    const text = figuresMarkdown({ ...readResults(RESULTS), scenarios: [scenario] });
    assert.deepEqual(text.match(/^\| growth-.*/gm), [
      "| growth-polling | Bytes | holdfast | 200 | 2,000 | 10× |",
      "| growth-polling | Bytes | restate | 100 | 150 | 1.5× |",
    ]);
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
