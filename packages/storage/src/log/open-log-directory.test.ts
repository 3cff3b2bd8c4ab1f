import assert from "node:assert/strict";
import { test } from "node:test";

import { LogWriter } from "./log-writer.ts";
import { append, newLogFixture, readLog, type LogFixture } from "./testing/log-fixture.ts";

/** Opens the log, and stops after the new segment has its name but before that name is durable. */
function interruptOpen({ disk, options }: LogFixture): void {
  const rename = disk.rename.bind(disk);
  disk.rename = (from, to) => {
    rename(from, to);
    disk.stopAfter(1);
  };
  assert.throws(() => LogWriter.open(options), { code: "STOPPED" });
  disk.rename = rename;
}

test("the log survives a kill during one start and a power cut during the next", () => {
  for (let seed = 1; seed <= 40; seed++) {
    const fixture = newLogFixture(seed, 8192);
    const writer = LogWriter.open(fixture.options);
    append(writer, 10);
    append(writer, 20);
    const batches = readLog(fixture.disk, writer);
    fixture.disk.killProcess();
    interruptOpen(fixture);
    fixture.disk.killProcess();
    interruptOpen(fixture);
    fixture.disk.cutPower({ survival: 0.5 });
    assert.deepEqual(readLog(fixture.disk, LogWriter.open(fixture.options)), batches, `seed ${seed}`);
  }
});
