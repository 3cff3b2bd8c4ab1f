import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { SDK_CASES } from "./conformance/suite.contract.ts";
import { languageNamed, suiteTitle } from "./languages.ts";
import { compatibilityTable, rowOf, type FinishedTest } from "./table.ts";

function finished(kind: FinishedTest["kind"], language: string, name: string): FinishedTest {
  return { kind, name: `${suiteTitle(languageNamed(language))}in some mode › ${name}` };
}

describe("the compatibility table", () => {
  it("has a row for every case that runs in all languages", () => {
    assert.deepEqual(
      SDK_CASES.filter(({ name }) => rowOf(name) === undefined),
      [],
    );
  });

  it("summarizes the tests of each row, and shows a failure if any of them fails", () => {
    const tests = [
      finished("pass", "TypeScript", "Signals.resolve"),
      finished("pass", "Go", "Signals.resolve"),
      finished("fail", "Go", "Combinators.signalAllCompleted"),
      finished("skip", "Python", "Signals.resolve"),
      finished("pass", "Rust", "Sleep.sleep"),
    ];
    const lines = compatibilityTable(tests, new Date()).split("\n");
    assert.equal(
      lines.find((line) => line.startsWith("| Signals")),
      "| Signals, including concurrent signals | yes | **fails** | not tried | not in the SDK | not in the SDK | not tried |",
    );
  });
});
