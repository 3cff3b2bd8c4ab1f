/**
 * Collects logs in the directory that the test runner provides for each test process. The runner keeps that directory if the
 * process fails. Without the runner, these functions do nothing.
 */
import { appendFileSync, cpSync, readdirSync } from "node:fs";
import { basename, join, relative } from "node:path";

const LOG_DIRECTORY = process.env["HOLDFAST_TEST_LOG_DIRECTORY"];

/** Writes immediately, so that the log is complete if the runner has to kill this process. */
export function appendTestLog(name: string, text: string): void {
  if (LOG_DIRECTORY === undefined) return;
  try {
    appendFileSync(join(LOG_DIRECTORY, `${name}.log`), text);
  } catch {
    // A missing log must not change the result of a test.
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
