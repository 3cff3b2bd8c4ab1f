import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { Child, TemporaryDirectory } from "@holdfast/testkit";

import { SqliteStore } from "./sqlite-store.ts";

const KILLS = 4;
const ROWS = 700;

const IMPORTS = ["./sqlite-store.ts", "./checkpoint-store.contract.ts"].map(
  (path) => new URL(path, import.meta.url).href,
);

/** A program that commits forever. Every row of a commit contains the commit's position, which is printed once it is durable. */
const COMMITTER = `
  const { SqliteStore } = await import(${JSON.stringify(IMPORTS[0])});
  const { put, row } = await import(${JSON.stringify(IMPORTS[1])});
  const store = await SqliteStore.open({ dir: process.argv[1] });
  for (let position = store.appliedPosition() + 1; ; position++) {
    const writes = [row("inv_1", { status: "at" + position, completedAt: position, size: position })];
    for (let index = 0; index < ${ROWS}; index++) writes.push(put("objects", "row" + index, String(position)));
    await store.commit(writes, position);
    process.stdout.write(position + "\\n");
  }
`;

/** A program that commits, but neither closes the store nor calls exit. */
const LEAVER = `
  const { SqliteStore } = await import(${JSON.stringify(IMPORTS[0])});
  const store = await SqliteStore.open({ dir: process.argv[1] });
  await store.commit([], 5);
  process.stdout.write("committed");
`;

describe("the SQLite store in a process", () => {
  it("holds all of the last commit and none of the next after kill -9", async () => {
    const dir = new TemporaryDirectory().path;
    let acknowledged = 0;
    for (let kill = 1; kill <= KILLS; kill++) {
      acknowledged = Math.max(acknowledged, await commitUntilKilled(dir, 2 + kill));
      const store = await SqliteStore.open({ dir });
      const position = store.appliedPosition();
      assert.ok(position >= acknowledged, `${position} of ${acknowledged}`);
      const rows = store.scan("objects", "row", "s", ROWS + 1);
      assert.equal(rows.length, ROWS);
      const values = new Set(rows.map(([, value]) => new TextDecoder().decode(value)));
      assert.deepEqual([...values], [String(position)]);
      assert.deepEqual(
        store.countInvocations().map(({ status, count }) => [status, count]),
        [[`at${position}`, 1]],
      );
      assert.equal(store.completedBytes(), position);
      await store.close();
    }
  });

  it("does not keep an otherwise idle process alive", async () => {
    const { code, stdout } = await start(LEAVER, new TemporaryDirectory().path).ended;
    assert.deepEqual([code, stdout], [0, "committed"]);
  });
});

async function commitUntilKilled(dir: string, lines: number): Promise<number> {
  const child = start(COMMITTER, dir);
  for (let seen = 0; seen < lines; seen++) await child.line("a commit", String);
  // Kill the process at an arbitrary point in the next commit.
  await sleep(lines % 5);
  await child.kill();
  const { signal, stdout } = await child.ended;
  assert.equal(signal, "SIGKILL");
  return Math.max(...stdout.split("\n").map(Number));
}

function start(program: string, dir: string): Child {
  return new Child({ command: process.execPath, args: ["--input-type=module", "-e", program, dir] });
}
