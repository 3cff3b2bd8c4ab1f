// Preloaded before the test files. Synchronously writes the names of the running tests to a file next to the report. This is
// needed because a test that blocks the event loop reports nothing, and the report of a killed process is truncated.

import { openSync, writeSync } from "node:fs";
import { flushCompileCache } from "node:module";
import { relative } from "node:path";
import type { TestContext } from "node:test";
import { isMainThread } from "node:worker_threads";

const DESTINATION = "--test-reporter-destination=";

const report = process.execArgv.find((arg) => arg.startsWith(DESTINATION))?.slice(DESTINATION.length);
// Worker threads that a test starts also load this module.
if (isMainThread && report !== undefined) {
  const { beforeEach, afterEach } = await import("node:test");
  const running = new Set<string>();
  const file = openSync(`${report}.running`, "w");
  let fileBytes = 1;
  // Pad with newlines instead of truncating, because ext4 flushes a file that is truncated and rewritten.
  const write = (): void => {
    const names = Buffer.from([...running].join("\n"));
    fileBytes = Math.max(fileBytes, names.length);
    const padded = Buffer.alloc(fileBytes, "\n");
    names.copy(padded);
    writeSync(file, padded, 0, fileBytes, 0);
  };
  let hasBegun = false;
  beforeEach((test) => {
    // Node writes the cache only on exit. Until then, threads and child processes would compile the same modules again.
    if (!hasBegun) flushCompileCache();
    hasBegun = true;
    running.add(nameOf(test as TestContext));
    write();
  });
  afterEach((test) => {
    running.delete(nameOf(test as TestContext));
    write();
  });
}

function nameOf({ filePath = "", fullName }: TestContext): string {
  return `${relative(process.cwd(), filePath)}: ${fullName}`;
}
