import assert from "node:assert/strict";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";

import { temporaryDirectory, until } from "@holdfast/testkit";

import { openDataDirectory } from "./data-directory.ts";
import { inspectDataDirectory } from "./doctor.ts";
import { LOG_POSITION_FILE, readDurableTailFile } from "./log-position.ts";
import { LogCorruptError } from "./log/log.ts";

/** Opens the directory, and appends three batches. */
async function append(dir) {
  const opened = await openDataDirectory(dir);
  for (let count = 0; count < 3; count++) {
    const tail = opened.log.tail();
    await opened.log.append({ position: tail + 1, payload: Uint8Array.of(1) }, tail);
  }
  return opened;
}

/** Creates a closed directory with six batches in two segments. */
async function written(t) {
  const dir = temporaryDirectory(t);
  for (let start = 0; start < 2; start++) await (await append(dir)).close();
  const segments = readdirSync(join(dir, "log")).filter((name) => name.endsWith(".segment"));
  return { dir, last: join(dir, "log", segments.sort().at(-1)) };
}

const DAMAGE = {
  "the last frames are overwritten together with their seal": ({ last }) =>
    writeFileSync(last, readFileSync(last).fill(0xa5, 1024, 65_536)),
  "the last segment is deleted": ({ last }) => rmSync(last),
  "the log is deleted before the first checkpoint": ({ dir }) =>
    rmSync(join(dir, "log"), { recursive: true }),
};

for (const [what, damage] of Object.entries(DAMAGE))
  it(`rejects a directory in which ${what}`, async (t) => {
    const files = await written(t);
    damage(files);
    const isReported = (error) =>
      error instanceof LogCorruptError && /reached position 6/.test(error.message);
    await assert.rejects(openDataDirectory(files.dir), isReported);
    assert.match((await inspectDataDirectory(files.dir)).problems.join(), /reached position 6/);
  });

it("is written while the log is open, so that it survives a crash", async (t) => {
  const dir = temporaryDirectory(t);
  const opened = await append(dir);
  try {
    await until(() => readDurableTailFile(dir)?.position === 3);
  } finally {
    await opened.close();
  }
});

it("a damaged file is ignored", async (t) => {
  const { dir } = await written(t);
  const file = join(dir, LOG_POSITION_FILE);
  writeFileSync(file, readFileSync(file, "latin1").replace("0006", "0009"));
  await (await append(dir)).close();
  assert.equal(readDurableTailFile(dir).position, 9);
});

it("a directory without log and checkpoint starts empty only after the file is deleted too", async (t) => {
  const { dir } = await written(t);
  for (const name of readdirSync(dir))
    if (name !== LOG_POSITION_FILE) rmSync(join(dir, name), { recursive: true });
  await assert.rejects(openDataDirectory(dir), { name: "LogCorruptError", message: /reached position 6/ });
  await assert.rejects(inspectDataDirectory(dir), /reached position 6/);
  assert.equal(readdirSync(dir).includes("checkpoint.db"), false);
  rmSync(join(dir, LOG_POSITION_FILE));
  await (await append(dir)).close();
  assert.equal(readDurableTailFile(dir).position, 3);
});
