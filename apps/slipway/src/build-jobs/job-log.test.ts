import assert from "node:assert/strict";
import { appendFileSync, readFileSync } from "node:fs";
import { Readable } from "node:stream";
import { test } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import { BuildJobLog } from "./job-log.ts";

const POD = {
  metadata: { name: "pod", uid: "1" },
  status: { initContainerStatuses: [{ name: "fetch", restartCount: 0, state: { running: {} } }] },
};
// Some container runtimes give several lines the same timestamp.
const OUTPUT = ["1Z one", "2Z same", "2Z same", "3Z last"]
  .map((line) => `2030-01-01T00:00:00.00000000${line}\n`)
  .join("");
const EXPECTED = "Started.\none\nsame\nsame\nlast\n";

async function attach(path, archive, output) {
  using log = new BuildJobLog(path, archive, () => undefined);
  const api = { stream: () => Promise.resolve(Readable.from([output], { objectMode: false })) };
  await log.note("Started.");
  await log.copy(api as never, "", POD, new AbortController().signal);
}

test("another replica continues a build log at the next line, wherever the stream broke", async () => {
  using folder = new TemporaryDirectory();
  for (let end = 0; end < OUTPUT.length; end += 7) {
    const positions = new Map();
    const archive = {
      position: (_, writer) => positions.get(writer),
      setPosition: (_, writer, position) => positions.set(writer, position),
    };
    const paths = [folder.file(`first-${end}`), folder.file(`second-${end}`)];
    await attach(paths[0], archive, OUTPUT.slice(0, end));
    await attach(paths[1], archive, OUTPUT);
    assert.equal(paths.map((path) => readFileSync(path, "utf8")).join(""), EXPECTED);
  }
});

test("a crash between a line and its position does not duplicate the line", async () => {
  using folder = new TemporaryDirectory();
  const path = folder.file("build.log");
  await attach(path, undefined, OUTPUT.slice(0, OUTPUT.indexOf("same")));
  appendFileSync(path, "same\n");
  await attach(path, undefined, OUTPUT);
  assert.equal(readFileSync(path, "utf8"), EXPECTED);
});
