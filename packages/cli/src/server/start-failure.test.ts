import assert from "node:assert/strict";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { service } from "@holdfast/sdk";
import {
  Holdfast,
  LogCorruptError,
  LogMovedError,
  RecordVersionError,
  SHARED_LOG,
  StoreUpgradeError,
} from "@holdfast/server";
import { temporaryDirectory } from "@holdfast/testkit";

import { CliError } from "../cli-error.ts";
import { ExitCode } from "../exit-code.ts";
import { failureOf } from "../failure.ts";
import { startFailure } from "./start-failure.ts";

const SQLITE_IOERR_FSYNC = 1034;

for (const [where, cause] of [
  ["the store", Object.assign(new Error("disk I/O error"), { errcode: SQLITE_IOERR_FSYNC })],
  ["the log", Object.assign(new Error("EIO: i/o error, fdatasync"), { code: "EIO" })],
] as const) {
  test(`a disk that fails under ${where} is said to have failed, and is no defect of the program`, () => {
    const failure = startFailure(cause, "/data");
    assert.ok(failure instanceof CliError);
    assert.equal(failure.code, "disk-failed");
    assert.equal(failure.options.exitCode, ExitCode.engineFailed);
    assert.ok(failure.message.includes(cause.message), failure.message);
  });
}

test("a store that could not be brought to the present format is not damaged: it can be tried again", () => {
  const failure = startFailure(new StoreUpgradeError("the disk is full"), "/data");
  assert.ok(failure instanceof CliError);
  assert.equal(failure.code, "data-not-upgraded");
  assert.equal(failure.options.exitCode, ExitCode.engineFailed);
});

test("for a shared log that has lost entries, the advice is about its system, and not about the directory", () => {
  const report = { file: SHARED_LOG, offset: 0, position: 1, witness: "the stream has disappeared" };
  const failure = startFailure(new LogCorruptError("The shared log is lost", report), "/data");
  assert.ok(failure instanceof CliError);
  assert.equal(failure.options.exitCode, ExitCode.dataDamaged);
  assert.equal(failure.message, "The shared log is lost");
  assert.match(
    failure.options.hint ?? "",
    /^The log's system has lost entries, or was set back\. Restore it/,
  );
});

test("a server at the address of a log that has moved says where the work goes on", () => {
  const failure = startFailure(new LogMovedError("The log has moved to /data"), "/old");
  assert.ok(failure instanceof CliError);
  assert.deepEqual([failure.code, failure.options.exitCode], ["data-moved", ExitCode.conflict]);
  assert.match(failure.options.hint ?? "", /--data/);
});

const SQLITE_FULL = 13;

for (const [where, cause] of [
  ["the store", Object.assign(new Error("database or disk is full"), { errcode: SQLITE_FULL })],
  [
    "the log",
    Object.assign(new Error("ENOSPC: no space left on device, write"), { code: "ENOSPC", syscall: "write" }),
  ],
  ["a quota", Object.assign(new Error("EDQUOT: disk quota exceeded"), { code: "EDQUOT" })],
] as const) {
  test(`a disk that is full for ${where} is named, with what to do`, () => {
    const failure = startFailure(cause, "/data");
    assert.ok(failure instanceof CliError);
    assert.equal(failure.code, "disk-full");
    assert.match(failure.message, /^The disk with the data directory \/data is full$/);
    assert.match(failure.options.hint ?? "", /Free some space/);
  });
}

const file = (path) => writeFileSync(path, "the output of some other program\n");

for (const [name, make, said, data = "."] of [
  ["log", file, /log is a file, where Holdfast needs a folder\. Move it away/],
  ["above", file, /above is a file, where Holdfast needs a folder/, "above/data"],
  ["log", (path) => symlinkSync("not-mounted", path), /log is a link to not-mounted, which is no folder/],
  ["log", (path) => symlinkSync("log", path), /log is a link to log/],
  ["checkpoint.db-wal", mkdirSync, /-wal is a folder, where Holdfast needs a file/],
  ["lock.db", file, /lock\.db\. It holds none of the data/],
  ["moved", mkdirSync, /^Cannot use the data in .*EISDIR/],
] as const) {
  test(`an obstacle at ${name} is named: ${said.source}`, async (t) => {
    const directory = temporaryDirectory(t);
    make(join(directory, name));
    await assert.rejects(
      Holdfast.open({ dir: join(directory, data), services: [service("any", { go: async () => 1 })] }),
      (error) => {
        const failure = failureOf(startFailure(error, directory));
        assert.equal(failure.error, "data-not-accessible");
        assert.match(failure.message, said);
        return true;
      },
    );
  });
}

test("an error of the system in the log's thread is no defect of the program", () => {
  const cause = Object.assign(new Error("EMFILE: too many open files"), { code: "EMFILE" });
  const { error, hint } = failureOf(startFailure(cause, "/data"));
  assert.deepEqual([error, hint], ["EMFILE", undefined]);
});

test("records of a newer version end a server as other data does that it does not know", () => {
  const failure = startFailure(new RecordVersionError("edition 1000"), "/data");
  assert.ok(failure instanceof CliError);
  assert.deepEqual([failure.code, failure.options.exitCode], ["data-unsupported", 13]);
});
