import assert from "node:assert/strict";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { service } from "@holdfast/sdk";
import {
  DirectoryLockedError,
  Holdfast,
  LogCorruptError,
  LogMovedError,
  LogUnreachableError,
  LogVersionError,
  RecordVersionError,
  SHARED_LOG,
  StoreCorruptError,
  StoreUpgradeError,
} from "@holdfast/server";
import { needsLinks, temporaryDirectory } from "@holdfast/testkit";

import { toErrorReport } from "../error-report.ts";
import { engineFailureExitCode, toStartupError } from "./start-failure.ts";

const error = (message: string, fields: object): Error => Object.assign(new Error(message), fields);
const report = { file: "1.segment", offset: 100, position: 7, witness: "a later frame" };
const damagedStore = new StoreCorruptError("row 7 is not", { file: "checkpoint.db", table: "objects" });
const FULL = /^The disk that contains the data directory \/data is full\nFree up disk space/;

/** Each case is an error, its expected code and exit code, and a pattern for its message and hint. */
for (const [cause, code, exitCode, said] of [
  [error("in use", { code: "EADDRINUSE", address: "::1", port: 8080 }), "address-in-use", 10, /::1:8080/],
  [error("port 80", { code: "EACCES", syscall: "listen" }), "address-unavailable", 10, /EACCES/],
  [new DirectoryLockedError("/data", { pid: 7, host: "a", since: "b" }), "directory-locked", 11, /process 7/],
  [new LogCorruptError("batch 7 cannot be read", report), "data-damaged", 12, /batch 7/],
  [damagedStore, "data-damaged", 12, /row 7/],
  [error("file is not a database", { errcode: 26 }), "data-damaged", 12, /not a database/],
  [
    new LogCorruptError("Lost", { ...report, file: SHARED_LOG }),
    "data-damaged",
    12,
    /^Lost\nThe system that stores the log/,
  ],
  [new LogVersionError("format 9"), "data-unsupported", 13, /format 9/],
  [new RecordVersionError("edition 1000"), "data-unsupported", 13, /edition 1000/],
  [new LogMovedError("The log has moved to /data"), "data-moved", 4, /--data/],
  [new LogUnreachableError("refused", { cause: { code: "ECONNREFUSED" } }), "log-unreachable", 70, /network/],
  [new LogUnreachableError("full", { cause: { code: "53300" } }), "log-unreachable", 70, /max_connections/],
  [new StoreUpgradeError("no room"), "data-not-upgraded", 70, /restart the server/],
  [error("unable to open", { errcode: 14 }), "data-not-accessible", 70, /Cannot use the data in \/data/],
  [error("not ours", { code: "EACCES", syscall: "open" }), "data-not-accessible", 70, /Cannot use the data/],
  [error("disk I/O error", { errcode: 1034 }), "disk-failed", 70, /disk I\/O error/],
  [error("i/o error, fdatasync", { code: "EIO" }), "disk-failed", 70, /fdatasync/],
  [error("database or disk is full", { errcode: 13 }), "disk-full", 70, FULL],
  [error("no space left", { code: "ENOSPC", syscall: "write" }), "disk-full", 70, FULL],
  [error("quota exceeded", { code: "EDQUOT" }), "disk-full", 70, FULL],
  // A system error from the log's thread keeps only its code, and must not be reported as a bug.
  [error("too many open files", { code: "EMFILE" }), "EMFILE", 1, /^too many open files\n$/],
] as const) {
  test(`a start that fails with "${cause.message}" is reported as ${code}`, () => {
    const failure = toErrorReport(toStartupError(cause, "/data"));
    assert.deepEqual([failure.error, failure.exitCode], [code, exitCode]);
    assert.match(`${failure.message}\n${failure.hint ?? ""}`, said);
    assert.ok(!failure.message.includes("    at "), "no stack");
  });
}

test("damaged data has a different exit code than a failure that a restart can fix", () => {
  assert.deepEqual([damagedStore, new Error("EIO")].map(engineFailureExitCode), [12, 70]);
});

const file = (path) => writeFileSync(path, "the output of some other program\n");

for (const [name, make, said, data = ".", skip = false] of [
  ["log", file, /log is a file, but must be a directory\. Move it/],
  ["above", file, /above is a file, but must be a directory/, "above/data"],
  [
    "log",
    (path) => symlinkSync("not-mounted", path),
    /log is a link to not-mounted, which is not a directory/,
    ".",
    needsLinks(),
  ],
  ["log", (path) => symlinkSync("log", path), /log is a link to log/, ".", needsLinks()],
  ["checkpoint.db-wal", mkdirSync, /-wal is a directory, but must be a file/],
  ["lock.db", file, /lock\.db was overwritten.*It contains no data/],
  ["moved", mkdirSync, /^Cannot use the data in .*EISDIR/],
] as const) {
  test(`an obstructing entry at ${name} is reported: ${said.source}`, { skip }, async (t) => {
    const directory = temporaryDirectory(t);
    make(join(directory, name));
    await assert.rejects(
      Holdfast.open({ dir: join(directory, data), services: [service("any", { go: async () => 1 })] }),
      (cause) => {
        const failure = toErrorReport(toStartupError(cause, directory));
        assert.equal(failure.error, "data-not-accessible");
        assert.match(failure.message, said);
        return true;
      },
    );
  });
}
