/**
 * Tests backups of a server under load. A backup contains everything acknowledged before it, and in-flight work resumes
 * after a restore.
 */
import assert from "node:assert/strict";
import {
  existsSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { object, service, workflow } from "@holdfast/sdk";
import { Child, HOLDFAST, holdfast, until } from "@holdfast/testkit";

import { CommandHarness } from "./testing/command-harness.ts";

const CALLERS = 8;

/** The executions of the step in the `steps` service, in order. */
const executions: Array<{ readonly entry: string; readonly token: number }> = [];
const ledger = object("ledger", {
  add: async (ctx, entry: string) => {
    const entries = (await ctx.state.get<string[]>("entries")) ?? [];
    ctx.state.set("entries", [...entries, entry]);
    return entries.length + 1;
  },
  entries: async (ctx) => (await ctx.state.get<string[]>("entries")) ?? [],
});
const steps = service("steps", {
  take: async (ctx, { entry }: { entry: string; filler: string }) =>
    ctx.run("take", ({ fencingToken }) => {
      executions.push({ entry, token: fencingToken });
      return `${entry} taken`;
    }),
});
let isOpen = false;
const slow = workflow("slow", async (ctx, what: string) => {
  const first = await ctx.run("first", () => `${what} begun`);
  await ctx.sleep("1s");
  await ctx.run("gate", () => {
    if (!isOpen) throw new Error("closed");
  });
  return `${first}, ended`;
});

/** Small checkpoint and segment sizes, so that both change often during the backup. */
const settings = {
  "log.segmentBytes": "1MiB",
  "checkpoint.logBytes": "1MiB",
  "checkpoint.interval": "200ms",
  "retry.maxInterval": "200ms",
};
const harness = await CommandHarness.open([ledger, steps, slow], { settings });
const { directory, data } = harness;
const { run, text, json } = harness.commands;

/** Makes a call that is acknowledged once its step is recorded. */
async function take(entry: string): Promise<void> {
  const taken = await harness.client.call(
    steps.take,
    { entry, filler: "x".repeat(4_000) },
    { idempotencyKey: entry },
  );
  assert.equal(taken, `${entry} taken`);
}

test("a backup contains everything acknowledged before it, and in-flight invocations resume", async () => {
  await harness.client.workflow(slow, "one").submit("one");
  const acknowledged: Array<{ readonly caller: number; readonly entry: string; readonly at: number }> = [];
  let isLoading = true;
  const callers = Array.from({ length: CALLERS }, async (_, caller) => {
    for (let count = 0; isLoading; count++) {
      const entry = `${caller}-${count}`;
      await harness.client.call(ledger.add, String(caller), entry);
      await take(entry);
      acknowledged.push({ caller, entry, at: Date.now() });
    }
  });
  await until(() => acknowledged.length > 200);
  const backups = directory.make("backups");
  const { backup, time, bytes } = await json("backup", backups);
  assert.equal(statSync(backup).size, bytes);
  assert.equal(statSync(backup).mode & 0o777, 0o600);
  assert.deepEqual(readdirSync(backups), [backup.slice(backups.length + 1)]);
  const until200More = acknowledged.length + 200;
  await until(() => acknowledged.length > until200More);
  isLoading = false;
  await Promise.all(callers);
  await harness.server.kill();
  const lastToken = Math.max(...executions.map(({ token }) => token));

  await text("doctor", backup);
  const restored = directory.file("restored");
  assert.match(await text("restore", backups, restored), new RegExp(`up to ${time}`));
  assert.deepEqual(readFileSync(join(restored, "identity.pem")), readFileSync(join(data, "identity.pem")));

  executions.length = 0;
  isOpen = true;
  await harness.start(restored);
  const before = acknowledged.filter(({ at }) => at < Date.parse(time));
  assert.ok(before.length > 200 && before.length < acknowledged.length);
  for (let caller = 0; caller < CALLERS; caller++) {
    const entries = await harness.client.call(ledger.entries, String(caller));
    const expected = before.filter((each) => each.caller === caller).map(({ entry }) => entry);
    assert.deepEqual(entries.slice(0, expected.length), expected);
    // Later entries may also be present, in order and without duplicates.
    assert.deepEqual(
      entries,
      entries.map((_, count) => `${caller}-${count}`),
    );
  }
  // Acknowledged calls keep their results, and their steps do not run again.
  for (const { entry } of before.slice(-20)) await take(entry);
  const known = new Set(before.map(({ entry }) => entry));
  assert.deepEqual(
    executions.filter(({ entry }) => known.has(entry)),
    [],
  );
  // The sleep finished long ago, and the step after it was never recorded.
  assert.equal(await harness.client.workflow(slow, "one").attach(), "one begun, ended");
  await take("after");
  assert.ok(
    (executions.at(-1)?.token ?? 0) > lastToken,
    "a token from after the restore is newer than all before",
  );
});

test("an unwritable backup target is rejected before any data is sent", async () => {
  const there = directory.file("there.tar");
  writeFileSync(there, "mine");
  for (const [target, code, expected] of [
    [there, 4, /already exists/],
    [directory.file("no/such/file.tar"), 3, /Directory not found/],
    [`${directory.file("none")}/`, 3, /Directory not found: .*none$/m],
    [directory.file("restored"), 4, /is a data directory/],
    ["s3://", 2, /does not specify a bucket/],
  ] as const) {
    const refused = await run("backup", target);
    assert.equal(refused.code, code, refused.stderr);
    assert.match(refused.stderr, expected);
  }
  assert.equal(readFileSync(there, "utf8"), "mine");
  const inUse = await run("backup", directory.file("new.tar"), "--data", directory.file("restored"));
  assert.equal(inUse.code, 11, inUse.stderr);
  assert.match(inUse.stderr, /omit --data/);
  const missing = await run("backup", directory.file("new.tar"), "--data", directory.file("none"), "--json");
  assert.deepEqual([missing.code, JSON.parse(missing.stderr).error], [3, "data-directory-not-found"]);
});

test("a full disk or a truncated backup leaves no files behind", async () => {
  const whole = directory.file("whole.tar");
  assert.equal((await run("backup", whole)).code, 0);
  truncateSync(whole, statSync(whole).size - 4_000);
  const cut = await run("restore", whole, directory.file("cut"));
  assert.equal(cut.code, 12, cut.stderr);
  assert.match(cut.stderr, /is truncated/);
  assert.equal((await run("doctor", whole)).code, 12);
  assert.equal(existsSync(directory.file("cut")), false);
  const target = directory.make("small");
  const limited = await holdfast(["backup", target], {
    environment: harness.variables,
    // The limit is in blocks of 512 or 1,024 bytes. SIGXFSZ is ignored so that the write fails with an error.
    wrapper: ["sh", "-c", 'trap "" XFSZ; ulimit -f 100; exec "$@"', "sh"],
  });
  assert.notEqual(limited.code, 0);
  assert.deepEqual(readdirSync(target), []);
});

/** Returns the example commands on the backup docs page. `backup-s3.build.test.ts` covers the examples that use s3://. */
function commandsOfPage(): readonly string[] {
  const page = readFileSync(new URL("../../../docs/operations/backup.md", import.meta.url), "utf8");
  const blocks = [...page.matchAll(/^```sh\n(.*?)^```/gms)].map(([, block = ""]) => block);
  // tools/package/operations.long.test.ts runs the commands for the systemd service.
  const local = blocks.filter((block) => !block.includes("s3://") && !block.includes("/var/lib/holdfast"));
  return local.flatMap((block) => block.trim().split("\n"));
}

test("the commands in docs/operations/backup.md work", async (t) => {
  const commands = commandsOfPage();
  assert.ok(commands.length >= 8);
  const folder = directory.make("page");
  const shell = async (command: string): Promise<void> => {
    const shim = 'holdfast() { "$NODE" "$HOLDFAST_FILE" "$@"; }';
    await using child = new Child({
      command: "bash",
      args: ["-c", `set -eo pipefail; ${shim}; ${command}`],
      directory: folder,
      environment: {
        ...process.env,
        NODE: process.execPath,
        HOLDFAST_FILE: HOLDFAST,
        ...harness.variables,
      },
    });
    const { code, stderr } = await child.ended;
    assert.equal(code, 0, `${command}\n${stderr}`);
    t.diagnostic(command);
  };
  const ofStopped = commands.filter((command) => command.includes("before-upgrade"));
  for (const command of commands) if (!ofStopped.includes(command)) await shell(command);
  await harness.server.kill();
  symlinkSync(directory.file("restored"), join(folder, "data"));
  for (const command of ofStopped) await shell(command);
  for (const made of ["restored", "from-pipe", "curl.tar"]) await text("doctor", join(folder, made));
});
