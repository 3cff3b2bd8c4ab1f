import { mkdirSync, mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { atExit } from "./at-exit.ts";
import { keepLogFiles } from "./test-logs.ts";

/** Removal is retried because a process that was just killed may still be writing. */
const REMOVAL = { recursive: true, force: true, maxRetries: 20, retryDelay: 50 };

/** A directory that is deleted when it is disposed of, or else when this process exits. A failed test file keeps its `*.log` files. */
export class TemporaryDirectory implements Disposable {
  readonly path: string;
  readonly #forget: () => void = atExit(() => this[Symbol.dispose]());

  constructor(parent: string = tmpdir()) {
    // Programs report resolved paths. The parent is a link on macOS, and can have a short name on Windows.
    this.path = realpathSync.native(mkdtempSync(join(parent, "holdfast-test-")));
  }

  /** Creates an empty subdirectory and returns its path. */
  make(name: string): string {
    const path = join(this.path, name);
    mkdirSync(path);
    return path;
  }

  file(name: string): string {
    return join(this.path, name);
  }

  [Symbol.dispose](): void {
    keepLogFiles(this.path);
    rmSync(this.path, REMOVAL);
    this.#forget();
  }
}

/** Creates a directory that is removed after the test `t`, and returns its path. */
export function temporaryDirectory(t: { after(cleanUp: () => void): void }): string {
  const directory = new TemporaryDirectory();
  // The inner hook runs after those that the test adds later. Windows cannot remove a database before they have closed it.
  t.after(() => t.after(() => directory[Symbol.dispose]()));
  return directory.path;
}
