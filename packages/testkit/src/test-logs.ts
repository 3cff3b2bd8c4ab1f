/**
 * Collects logs in the directory that the test runner provides for each test process. The runner keeps that directory if the
 * process fails. Without the runner, these functions do nothing.
 */
import type { ChildProcess } from "node:child_process";
import { appendFileSync, cpSync, linkSync, readdirSync, realpathSync } from "node:fs";
import { basename, join, relative } from "node:path";

const LOG_DIRECTORY = process.env["HOLDFAST_TEST_LOG_DIRECTORY"];

/** Writes immediately, so that the log is complete if the runner has to kill this process. */
function appendTestLog(name: string, text: string): void {
  if (LOG_DIRECTORY === undefined) return;
  try {
    appendFileSync(join(LOG_DIRECTORY, `${name}.log`), text);
  } catch {
    // A missing log must not change the result of a test.
  }
}

/** Logs the piped output of a process, and returns a function that appends to the same log. `Child` calls it automatically. */
export function logOutput(name: string, { pid, stdout, stderr }: ChildProcess): (text: string) => void {
  const log = (text: string): void => appendTestLog(`${basename(name)}-${pid}`, text);
  for (const stream of [stdout, stderr]) stream?.on("data", (data: unknown) => log(String(data)));
  return log;
}

/** Keeps a log that another program writes and later deletes. A hard link also receives the lines that follow. */
export function linkTestLog(path: string): void {
  if (LOG_DIRECTORY === undefined) return;
  try {
    linkSync(realpathSync(path), join(LOG_DIRECTORY, basename(path)));
  } catch {
    // The program may already have deleted the log.
  }
}

/** Copies the `*.log` files from a directory that is about to be deleted. */
export function keepLogFiles(directory: string): void {
  if (LOG_DIRECTORY === undefined) return;
  const visit = (path: string, isDirectory: boolean): void => {
    try {
      if (!isDirectory) cpSync(path, join(LOG_DIRECTORY, basename(directory), relative(directory, path)));
      else
        for (const entry of readdirSync(path, { withFileTypes: true }))
          if (
            entry.isDirectory()
              ? entry.name !== "node_modules"
              : entry.isFile() && entry.name.endsWith(".log")
          )
            visit(join(path, entry.name), entry.isDirectory());
    } catch {
      // The test may have removed the path, or made it unreadable.
    }
  };
  visit(directory, true);
}
