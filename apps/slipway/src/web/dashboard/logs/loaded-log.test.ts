import assert from "node:assert/strict";
import { it } from "node:test";

import { toLoadedLog, LOG_VIEW_LINES_MAX, withNewerLines, withOlderLines } from "./loaded-log.ts";

const page = (from, to) => ({
  entries: Array.from({ length: to - from }, (_, index) => ({ source: "fra", text: String(from + index) })),
  older: `before ${from}`,
  end: `after ${to}`,
});
const outline = ({ entries, first, older, end }) => [entries[0].text, entries.at(-1).text, first, older, end];

it("following drops the oldest lines together with their cursor", () => {
  const log = withNewerLines(toLoadedLog(page(0, 10)), [page(10, 20), page(20, LOG_VIEW_LINES_MAX)]);
  assert.deepEqual(outline(log), ["0", "1999", 0, "before 0", "after 2000"]);
  assert.deepEqual(outline(withNewerLines(log, [page(2_000, 2_005)])), [
    "5",
    "2004",
    5,
    undefined,
    "after 2005",
  ]);
});

it("loading earlier lines drops the newest lines together with their cursor", () => {
  const log = withOlderLines(toLoadedLog(page(3_000, 3_500)), page(1_500, 3_000));
  assert.deepEqual(outline(log), ["1500", "3499", -1_500, "before 1500", "after 3500"]);
  assert.deepEqual(outline(withOlderLines(log, page(1_499, 1_500))), [
    "1499",
    "3498",
    -1_501,
    "before 1499",
    undefined,
  ]);
});
