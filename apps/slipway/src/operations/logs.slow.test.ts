import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { it, type TestContext } from "node:test";

import { temporaryDirectory } from "@holdfast/testkit";

import { slipwaySystemClock } from "../platform/system-clock.ts";
import { RotatingLog } from "../processes/rotating-log.ts";
import { DeploymentLogReader, type DeploymentLogLine } from "./logs.ts";

const SOURCES = ["fra", "fra-1", "worker.mail.2"];

function open(t: TestContext, bytesMax?: number) {
  const directory = temporaryDirectory(t);
  const stop = new AbortController();
  const files = new Map<string, RotatingLog>();
  t.after(() => {
    stop.abort();
    for (const file of files.values()) file.close();
  });
  const write = (entry: DeploymentLogLine): DeploymentLogLine => {
    const { source, text, at } = entry;
    const file = files.get(source) ?? new RotatingLog(join(directory, "shop-1", `${source}.log`), bytesMax);
    files.set(source, file);
    file.write(Buffer.from(`${text}\n`), at);
    return entry;
  };
  /** Writes a line per millisecond, unevenly distributed across the sources. */
  const print = (from: number, to: number): DeploymentLogLine[] =>
    Array.from({ length: to - from }, (_, index) => {
      const at = from + index;
      return write({ at, source: SOURCES[(at % 7) % 3], text: `GET /Item/${at}/ ${"·".repeat(40)}` });
    });
  const logs = new DeploymentLogReader(directory, ["fra", "iad"], slipwaySystemClock);
  const all = { deployment: "shop-1", source: "*", signal: stop.signal };
  return { directory, logs, all, write, print };
}

async function readAll(logs: DeploymentLogReader, selection, lines: number): Promise<DeploymentLogLine[]> {
  const entries: DeploymentLogLine[] = [];
  let before: string | undefined;
  do {
    const page = await logs.read(selection, lines, before);
    assert.notEqual(page.entries.length, 0);
    entries.unshift(...page.entries);
    before = page.older;
  } while (before !== undefined);
  return entries;
}

it("paging and searching cover all instances in time order, including rotated files", async (t) => {
  const { logs, all, write, print } = open(t, 500_000);
  write({ at: 5, source: "build", text: "GET /item/1 is not from an instance" });
  const printed = print(1, 20_000);
  assert.deepEqual(await readAll(logs, all, 499), printed);
  assert.deepEqual(await readAll(logs, { ...all, search: "/iTEM/1/" }, 10), printed.slice(0, 1));
  const matching = printed.filter(({ text }) => text.includes("77/"));
  assert.deepEqual(await readAll(logs, { ...all, search: "77/" }, 7), matching);
  assert.deepEqual(
    await readAll(logs, { ...all, source: "fra-1", search: "77/" }, 7),
    matching.filter(({ source }) => source === "fra-1"),
  );
  assert.deepEqual((await logs.read({ ...all, search: ".*" }, 10)).entries, []);
});

it("following resumes from every cursor without lost or repeated lines, and finds new instances", async (t) => {
  const { logs, all, write, print } = open(t, 500_000);
  print(1, 10);
  let { end } = await logs.read(all, 1);
  const expected = [...print(10, 20_000), write({ at: 20_000, source: "iad", text: "started" })];
  const seen: DeploymentLogLine[] = [];
  while (seen.length < expected.length) {
    const { value } = await logs.follow(all, end).next();
    seen.push(...value.entries);
    ({ end } = value);
  }
  assert.deepEqual(seen, expected);
  const next = logs.follow({ ...all, search: "item/20002/" }, end).next();
  const [, second] = print(20_001, 20_005);
  assert.deepEqual((await next).value.entries, [second]);
});

it("a search matches the visible text of a colored line", async (t) => {
  const { logs, all, write } = open(t);
  const colored = write({ at: 5, source: "fra", text: "\u001B[38;5;1mERROR\u001B[0m: disk full" });
  assert.deepEqual((await logs.read({ ...all, search: "error: disk" }, 10)).entries, [colored]);
  assert.deepEqual((await logs.read({ ...all, search: "38;5" }, 10)).entries, []);
});

it("lines from an earlier Slipway version have no time and come first", async (t) => {
  const { directory, logs, all, write } = open(t);
  const timed = write({ at: 5, source: "fra", text: "new" });
  writeFileSync(join(directory, "shop-1", "iad.log"), "old\n");
  assert.deepEqual((await logs.read(all, 10)).entries, [{ source: "iad", text: "old" }, timed]);
});

it("lists the existing logs, and rejects unknown sources and cursors", async (t) => {
  const { logs, all, write, print } = open(t);
  assert.deepEqual(await logs.read(all, 10), { entries: [], end: "*" });
  print(0, 3);
  write({ source: "build", text: "done" });
  assert.deepEqual(await logs.sources("shop-1"), [
    { name: "build", kind: "build" },
    { name: "fra", kind: "web", region: "fra", index: 0 },
    { name: "fra-1", kind: "web", region: "fra", index: 1 },
    { name: "worker.mail.2", kind: "worker", worker: "mail", index: 1 },
  ]);
  await assert.rejects(logs.read({ ...all, source: "../fra-1" }, 1), { code: "not_found" });
  for (const cursor of ["", "1:2:3", "*,fra=x"])
    await assert.rejects(logs.read(all, 1, cursor), { code: "invalid" });
  assert.throws(() => logs.follow({ ...all, source: "fra" }, "*"), { code: "invalid" });
});
