/**
 * Tests many schedules in a real process that is killed repeatedly. To run it at full size:
 * HOLDFAST_SCHEDULES=10000 HOLDFAST_PERIOD=10 npm run test:long -- --only schedules/kills
 */
import assert from "node:assert/strict";
import { existsSync, readFileSync, statSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

import { verifyTables } from "@holdfast/engine";
import { Child, TemporaryDirectory, until } from "@holdfast/testkit";

import { Holdfast } from "../../hosts/embedded/holdfast.ts";

const PROGRAM = fileURLToPath(new URL("testing/customers-program.ts", import.meta.url));
const COUNT = Number(process.env["HOLDFAST_SCHEDULES"] ?? 500);
/** HOLDFAST_PERIOD is in seconds and must divide a minute evenly. */
const PERIOD_MS = Number(process.env["HOLDFAST_PERIOD"] ?? 2) * 1_000;
const TIMES = 8;
const PATIENCE = { msMax: 300_000 };

const directory = new TemporaryDirectory();
const ledger = directory.file("ledger");
const ledgerBytes = (): number => (existsSync(ledger) ? statSync(ledger).size : 0);

test(`each occurrence of ${COUNT} schedules has one outcome and at most one run, whenever the process is killed`, async (t) => {
  const start = (Math.ceil(Date.now() / PERIOD_MS) + 2) * PERIOD_MS;
  const end = start + (TIMES - 1) * PERIOD_MS;
  const args = [
    PROGRAM,
    directory.path,
    COUNT,
    PERIOD_MS,
    new Date(start).toISOString(),
    new Date(end).toISOString(),
  ];
  let kills = 0;
  for (let isOver = false; !isOver; kills++) {
    const child = new Child({ command: process.execPath, args: args.map(String) });
    let hasEnded = false;
    void child.exited.then(() => (hasEnded = true));
    // Kill the process while it is working, after a number of runs that varies from kill to kill.
    const enough = ledgerBytes() + (1 + (kills % 4)) * COUNT * 20;
    const isLate = (): boolean => Date.now() > end + PERIOD_MS;
    await until(() => hasEnded || (ledgerBytes() >= enough && !isLate()), "runs", PATIENCE);
    child.signalAll("SIGKILL");
    const { code, signal, stderr } = await child.ended;
    isOver = code === 0;
    assert.ok(isOver || signal === "SIGKILL", stderr);
  }

  const runs = new Map<string, string>();
  for (const line of readFileSync(ledger, "utf8").trimEnd().split("\n")) {
    const [name, due, id, scope] = line.split(" ");
    assert.equal(runs.get(`${name} ${due}`) ?? id, id, `${name} has two runs for ${due}`);
    assert.equal(scope, name.replace("sync.", "customer-"));
    runs.set(`${name} ${due}`, id);
  }
  await using engine = await Holdfast.open({ dir: directory.file("data"), services: [] });
  const { tables } = engine.engine;
  for (let number = 0; number < COUNT; number++) {
    const { name, createdAt, counts, times } = await engine.schedules.get(`sync.${number}`);
    const due = Array.from({ length: TIMES }, (_, index) => start + index * PERIOD_MS).filter(
      (at) => at > Date.parse(createdAt),
    );
    const told = times
      .toReversed()
      .flatMap((time) =>
        Array.from({ length: time.count ?? 1 }, (_, index) => Date.parse(time.due) + index * PERIOD_MS),
      );
    assert.deepEqual(told, due, name);
    for (const time of times)
      assert.equal(runs.get(`${name} ${Date.parse(time.due)}`), time.invocationId, name);
    if (number % 2 === 0) assert.equal(counts.ran, due.length, name);
  }
  const { ran, skipped, missed } = tables.schedules.totals;
  assert.equal(ran, runs.size);
  assert.deepEqual(verifyTables(tables).problems, []);
  t.diagnostic(`${kills - 1} kills; ${ran} ran, ${skipped} skipped, ${missed} missed`);
});
