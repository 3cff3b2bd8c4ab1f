import assert from "node:assert/strict";
import { test } from "node:test";

import { toSingleLine, escapeLine, escapeLines } from "@holdfast/protocol";
import { displayWidth } from "@holdfast/ui/text";

import { colorize } from "./colors.ts";
import { formatNameValueLines, formatCliTable } from "./table.ts";

test("columns are as wide as their widest cell, and lines have no trailing spaces", () => {
  const lines = formatCliTable(
    [{ title: "NAME" }, { title: "N", align: "right" }, { title: "NOTE" }],
    [
      ["counter", "5", "short"],
      ["a", "1000", ""],
    ],
  );
  assert.deepEqual(lines, ["NAME        N  NOTE", "counter     5  short", "a        1000"]);
});

test("wide characters take two columns, and combining ones none", () => {
  assert.equal(displayWidth("日本"), 4);
  assert.equal(displayWidth("e\u0301"), 1);
  assert.equal(displayWidth("👩‍👩‍👧"), 2);
  const [, first, second] = formatCliTable(
    [{ title: "K" }, { title: "V" }],
    [
      ["日本", "x"],
      ["abcd", "y"],
    ],
  );
  assert.equal(first, "日本  x");
  assert.equal(second, "abcd  y");
});

test("only shrinkable columns are truncated, and they end with an ellipsis", () => {
  const columns = [{ title: "ID" }, { title: "NOTE", shrinks: true }];
  const rows = [["inv_1", "a message that is much longer than the terminal is wide"]];
  const [, row = ""] = formatCliTable(columns, rows, { width: 30 });
  assert.equal(displayWidth(row), 30);
  assert.ok(row.startsWith("inv_1  a message") && row.endsWith("…"));
  assert.equal(formatCliTable(columns, rows)[1], `inv_1  ${rows[0]?.[1]}`);
});

test("colors do not count toward the width", () => {
  const cell = { text: "ok", style: "green" } as const;
  const [, row] = formatCliTable([{ title: "STATUS" }, { title: "X" }], [[cell, "y"]], { paint: colorize });
  assert.equal(row, "\u001b[32mok\u001b[0m      y");
});

test("fields are aligned, empty fields are omitted, and continuation lines are indented", () => {
  const lines = formatNameValueLines([
    ["Id", "inv_1"],
    ["Nothing", undefined],
    ["Failure", { text: "first\nsecond", style: "red" }],
  ]);
  assert.deepEqual(lines, ["Id       inv_1", "Failure  first", "         second"]);
});

test("untrusted text cannot control the terminal", () => {
  assert.equal(escapeLine("a\u001b[2Jb\nc\u202ed\u0007"), "a\\u001b[2Jb\\nc\\u202ed\\u0007");
  assert.equal(toSingleLine("no match.\n  now: \u001b[2J\n"), "no match. now: \\u001b[2J");
  assert.equal(escapeLines("a\nb\r\u009bc"), "a\nb\\r\\u009bc");
  assert.deepEqual(formatCliTable([{ title: "K" }], [["x\u001b[31m"]]), ["K", "x\\u001b[31m"]);
  assert.equal(escapeLine("Grüße, 日本 👩‍👩‍👧"), "Grüße, 日本 👩‍👩‍👧");
});

test("text is truncated at grapheme boundaries", () => {
  const columns = [{ title: "K", shrinks: true }];
  const cut = (text: string) => formatCliTable(columns, [[text]], { width: 12 })[1];
  assert.deepEqual(["日本語日本語日", "abcdefghijkl"].map(cut), ["日本語日本…", "abcdefghijkl"]);
});
