import assert from "node:assert/strict";
import { test } from "node:test";

import { LogWriter } from "./log-writer.ts";
import { append, newLab, readLog, type Lab } from "./testing/log-lab.ts";

/** Opens the log, and stops after the new segment has its name but before that name is durable. */
function interruptOpen({ disk, options }: Lab): void {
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
    const lab = newLab(seed, 8192);
    const writer = LogWriter.open(lab.options);
    append(writer, 10);
    append(writer, 20);
    const batches = readLog(lab.disk, writer);
    lab.disk.killProcess();
    interruptOpen(lab);
    lab.disk.killProcess();
    interruptOpen(lab);
    lab.disk.cutPower({ survival: 0.5 });
    assert.deepEqual(readLog(lab.disk, LogWriter.open(lab.options)), batches, `seed ${seed}`);
  }
});
