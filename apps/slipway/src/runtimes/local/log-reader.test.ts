import assert from "node:assert/strict";
import { appendFileSync, readFileSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { it, type TestContext } from "node:test";

import { needsLinux, temporaryDirectory } from "@holdfast/testkit";

import { RotatingLog } from "../../processes/rotating-log.ts";
import { type LogFileLine, type AppLogCursor, readAppLogAfter, readAppLog } from "./log-reader.ts";

const LINE = 10;
const LIMIT = 20 * LINE;

function open(t: TestContext) {
  const path = join(temporaryDirectory(t), "logs", "fra.log");
  const log = new RotatingLog(path, LIMIT);
  t.after(() => log.close());
  const print = (from: number, to: number): void => {
    for (let line = from; line < to; line++) log.write(encode(`${String(line).padStart(LINE - 1)}\n`), line);
  };
  return { path, log, print };
}

const encode = (text: string): Uint8Array => new TextEncoder().encode(text);
const numbers = (lines: readonly LogFileLine[]): number[] => lines.map(({ text }) => Number(text));

it("a log never exceeds its limit, starts with a complete line, and keeps the previous file", (t) => {
  const { path, log, print } = open(t);
  print(0, 15);
  log.write(encode("a line of some length\nand another one\n".repeat(3)));
  assert.ok(statSync(path).size <= LIMIT);
  assert.match(readFileSync(path, "utf8"), /^(a line|and another)/);
  assert.match(readFileSync(`${path}.1`, "utf8"), /^ +0\n/);
  log.write(encode("x".repeat(LIMIT - 1)));
  assert.ok(statSync(path).size <= LIMIT, "also without line ends");
});

it("a log continues in a new directory after its directory is deleted", (t) => {
  const { path, print } = open(t);
  print(0, 30);
  rmSync(join(path, ".."), { recursive: true });
  print(30, 60);
  assert.deepEqual(numbers(readAppLog(path, 1).lines), [59]);
});

it("a full disk loses lines but causes no error for the program", { skip: needsLinux("/dev/full") }, () => {
  const log = new RotatingLog("/dev/full");
  log.write(encode("lost\n"));
  log.close();
});

it("paging goes back to the oldest line, including the rotated file", (t) => {
  const { path, print } = open(t);
  assert.deepEqual(readAppLog(`${path}.none`, 5), { lines: [], older: undefined, end: undefined });
  print(0, 35);
  const seen: number[] = [];
  let before: AppLogCursor | undefined = undefined;
  for (let pages = 0; pages < 10; pages++) {
    const page = readAppLog(path, 7, before);
    seen.unshift(...numbers(page.lines));
    before = page.older;
    if (before === undefined) break;
  }
  assert.deepEqual(
    seen,
    Array.from({ length: 35 }, (_, index) => index),
  );
});

it("following a log yields every line once, even across a rotation", (t) => {
  const { path, log, print } = open(t);
  print(0, 5);
  let { end } = readAppLog(path, 2);
  const seen: LogFileLine[] = [];
  const catchUp = (): void => {
    for (let page; page?.hasMore !== false; end = page.end)
      seen.push(...(page = readAppLogAfter(path, end)).lines);
  };
  log.write(encode("   5"), 5);
  catchUp();
  log.write(encode("\n"), 999);
  print(6, 30);
  catchUp();
  print(30, 45);
  catchUp();
  const expected = Array.from({ length: 40 }, (_, index) => index + 5);
  assert.deepEqual(numbers(seen), expected);
  assert.deepEqual(
    seen.map(({ at }) => at),
    expected,
    "a line has the time of its first byte",
  );
});

it("a line has no time if its writer recorded none", (t) => {
  const { path, log } = open(t);
  appendFileSync(path, "älter\r\n");
  log.write(encode("one\ntwo\n"), 7);
  log.close();
  appendFileSync(path, "unknown\n");
  appendFileSync(`${path}.times`, "torn");
  log.write(encode("three"), 9);
  assert.deepEqual(
    readAppLog(path, 10).lines.map(({ text, at }) => [text, at]),
    [
      ["älter", undefined],
      ["one", 7],
      ["two", 7],
      ["unknown", undefined],
      ["three", 9],
    ],
  );
});

it("a position in a deleted file is not applied to a new file with the same inode number", (t) => {
  const { path, print } = open(t);
  print(0, 45);
  // A position near the end of the first file, whose inode number the third file has reused.
  const stale = { file: readAppLog(path, 0).end.file, offset: 18 * LINE };
  assert.equal(numbers(readAppLogAfter(path, stale).lines)[0], 20);
  assert.deepEqual(readAppLog(path, 10, stale).lines, []);
});

it("following returns a bounded number of short lines in each read", (t) => {
  const { path } = open(t);
  appendFileSync(path, "y\n".repeat(10_000));
  const counts: number[] = [];
  for (let page; page?.hasMore !== false;)
    counts.push((page = readAppLogAfter(path, page?.end)).lines.length);
  assert.deepEqual(counts, [4_000, 4_000, 2_000]);
});
