import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { Child, needsLinux, TemporaryDirectory } from "@holdfast/testkit";

import { EmbeddedLog } from "./embedded-log.ts";
import { batchOf, readAll, sequence } from "./log.contract.ts";

const KILLS = 4;

const IMPORTS = ["./embedded-log.ts", "./log.contract.ts"].map((path) => new URL(path, import.meta.url).href);

/** A program that appends forever, with up to 16 appends in flight, and prints each position when it is acknowledged. */
const WRITER = `
  const { EmbeddedLog } = await import(${JSON.stringify(IMPORTS[0])});
  const { batchOf } = await import(${JSON.stringify(IMPORTS[1])});
  const log = await EmbeddedLog.open({ dir: process.argv[1], segmentBytes: 262144 });
  let next = log.tail() + 1;
  const appendForEver = async () => {
    for (;;) {
      const position = next++;
      const outcome = await log.append(batchOf(position, (position * 37) % 5000), position - 1);
      process.stdout.write(outcome + " " + position + "\\n");
    }
  };
  for (let index = 0; index < 16; index++) void appendForEver();
`;

/** A program that opens the log and appends, but neither closes the log nor calls exit. */
const LEAVER = `
  const { EmbeddedLog } = await import(${JSON.stringify(IMPORTS[0])});
  const log = await EmbeddedLog.open({ dir: process.argv[1] });
  process.stdout.write(await log.append({ position: 1, payload: new Uint8Array(5) }, 0));
`;

/**
 * A program that runs with a file size limit of 2 MiB. The first append is too large to share a write with the second, and
 * hits the limit while the second is in flight. Both are then retried with smaller payloads.
 */
const FILLER = `
  const { EmbeddedLog } = await import(${JSON.stringify(IMPORTS[0])});
  const log = await EmbeddedLog.open({ dir: process.argv[1] });
  const append = (position, size) => log.append({ position, payload: new Uint8Array(size).fill(position) }, position - 1);
  const large = append(1, 9 * 1024 * 1024);
  for (let turn = 0; turn < 5; turn++) await undefined;
  const behind = append(2, 5);
  const outcomes = [await large];
  const again = append(1, 10);
  outcomes.push(await behind, await again, await append(2, 20), log.tail());
  process.stdout.write(outcomes.join());
`;

/**
 * A program that runs with a low limit on open files and uses up all descriptors twice: once while the log keeps appending,
 * and once while the log is being trimmed.
 */
const STARVED = `
  import { closeSync, openSync } from "node:fs";
  const { EmbeddedLog } = await import(${JSON.stringify(IMPORTS[0])});
  const log = await EmbeddedLog.open({ dir: process.argv[1], segmentBytes: 131072 });
  const others = [];
  const takeAll = () => {
    try {
      for (;;) others.push(openSync("/dev/null"));
    } catch (error) {
      if (error.code !== "EMFILE") throw error;
    }
  };
  const free = () => { for (const fd of others.splice(0)) closeSync(fd); };
  const append = () => log.append({ position: log.tail() + 1, payload: new Uint8Array(20_000) }, log.tail());
  const appendUntilFull = async () => {
    for (let count = 0; count < 100; count++) if ((await append()) === "full") return "full";
  };
  takeAll();
  const starved = await appendUntilFull();
  free();
  const fed = await append();
  takeAll();
  await log.trim(log.tail());
  const trimmed = log.head() > 1;
  free();
  process.stdout.write([starved, fed, trimmed, await append()].join());
`;

describe("the embedded log in a process", () => {
  it("keeps every acknowledged batch across kill -9 at random moments", async () => {
    const dir = new TemporaryDirectory().path;
    let acknowledged = 0;
    for (let kill = 1; kill <= KILLS; kill++) {
      acknowledged = Math.max(acknowledged, await writeUntilKilled(dir, 20 + kill * 23));
      const log = await EmbeddedLog.open({ dir, segmentBytes: 262_144 });
      assert.ok(log.tail() >= acknowledged, `${log.tail()} of ${acknowledged} after kill ${kill}`);
      assert.equal(log.epoch, 2 * kill);
      await log.close();
    }
    const log = await EmbeddedLog.open({ dir });
    assert.deepEqual(
      await readAll(log, 1),
      sequence(1, log.tail()).map((position) => batchOf(position, (position * 37) % 5000)),
    );
    await log.close();
  });

  const isLimited = { skip: needsLinux("the limits that ulimit sets") };

  it("continues after a full disk, regardless of the appends in flight", isLimited, async () => {
    assert.equal(await outputOf(FILLER, 'trap "" XFSZ; ulimit -f 4096'), "full,full,ok,ok,2");
  });

  it("continues after all file descriptors were in use", isLimited, async () => {
    assert.equal(await outputOf(STARVED, "ulimit -n 64"), "full,ok,true,ok");
  });

  it("does not keep an otherwise idle process alive", async () => {
    assert.equal(await outputOf(LEAVER), "ok");
  });
});

/** Runs the program and returns its stdout. Fails if it does not exit with code 0. */
async function outputOf(program: string, limit?: string): Promise<string> {
  const { code, stdout, stderr } = await start(program, new TemporaryDirectory().path, limit).ended;
  assert.equal(code, 0, stderr);
  return stdout;
}

/** Runs the writer and kills it. Returns the last acknowledged position that it managed to print. */
async function writeUntilKilled(dir: string, lines: number): Promise<number> {
  const child = start(WRITER, dir);
  for (let seen = 0; seen < lines; seen++) await child.line("an append", String);
  await child.kill();
  const { signal, stdout } = await child.ended;
  assert.equal(signal, "SIGKILL");
  return Math.max(...Array.from(stdout.matchAll(/^ok (\d+)$/gm), (match) => Number(match[1])));
}

/** Starts a program. `limit` is a shell command to run before it. */
function start(program: string, dir: string, limit?: string): Child {
  const args = ["--input-type=module", "-e", program, dir];
  if (limit === undefined) return new Child({ command: process.execPath, args });
  return new Child({
    command: "/bin/sh",
    args: ["-c", `${limit}; exec "$0" "$@"`, process.execPath, ...args],
  });
}
