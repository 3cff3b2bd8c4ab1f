/**
 * Watches a program's source files for changes. The watchers are set on directories, because many editors save by replacing
 * the file, and a watcher on the file would keep watching the replaced copy.
 */

import { existsSync, type FSWatcher, readdirSync, realpathSync, statSync, watch } from "node:fs";
import { basename, dirname, extname } from "node:path";

/**
 * The debounce interval for changes, in milliseconds. An editor may save several files in a row, and a reload in between
 * would show spurious errors.
 */
const SETTLE_MS = 80;

export class WatchedFiles {
  readonly #stamps = new Map<string, string>();
  readonly #watchers = new Map<string, FSWatcher>();
  readonly #onProblem: (message: string) => void;
  readonly #changed = new Set<string>();
  #timer: NodeJS.Timeout | undefined;
  #listener: (() => void) | undefined;

  constructor(onProblem: (message: string) => void) {
    this.#onProblem = onProblem;
  }

  /** Watches a file. The file need not exist yet; its creation counts as a change. */
  add(file: string, stamp: string = fileChangeStamp(file)): void {
    this.#stamps.set(file, stamp);
    const directory = dirname(file);
    if (!this.#watchers.has(directory)) this.#watch(directory);
    // The file may have changed between being read and being watched.
    this.#check(file);
  }

  /** Waits for a change and returns the files that changed since the last call. Returns undefined if `signal` aborts. */
  async change(signal: AbortSignal): Promise<readonly string[] | undefined> {
    if (!this.#isSettled()) {
      const { promise, resolve } = Promise.withResolvers<void>();
      this.#listener = resolve;
      signal.addEventListener("abort", () => resolve(), { once: true });
      await promise;
      // After an abort, the next call may already be waiting.
      if (this.#listener === resolve) this.#listener = undefined;
    }
    if (signal.aborted) return undefined;
    const files = [...this.#changed];
    this.#changed.clear();
    return files;
  }

  close(): void {
    clearTimeout(this.#timer);
    for (const watcher of this.#watchers.values()) watcher.close();
    this.#watchers.clear();
  }

  #isSettled(): boolean {
    return this.#changed.size > 0 && this.#timer === undefined;
  }

  #watch(directory: string): void {
    try {
      // Windows cannot watch a directory by its short name, such as PROGRA~1, so the path is resolved.
      // The event's file name is not used. On Windows and macOS, its case can differ from the name in the import.
      const watcher = watch(realpathSync.native(directory), { persistent: false }, () => {
        for (const file of this.#stamps.keys()) if (dirname(file) === directory) this.#check(file);
      });
      watcher.on("error", (error) => this.#onProblem(`${directory} cannot be watched: ${error.message}`));
      this.#watchers.set(directory, watcher);
    } catch (error) {
      this.#onProblem(`${directory} cannot be watched: ${error instanceof Error ? error.message : error}`);
    }
  }

  #check(file: string): void {
    const known = this.#stamps.get(file);
    if (known === undefined) return;
    const stamp = fileChangeStamp(file);
    if (stamp === known) return;
    this.#stamps.set(file, stamp);
    this.#changed.add(file);
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      this.#listener?.();
    }, SETTLE_MS);
  }
}

/**
 * Returns a string that differs between versions of a file. It can also change when a file is saved unmodified. The stamp of a
 * pattern such as `*.go` changes when a matching file is added to the directory or removed from it.
 */
export function fileChangeStamp(path: string): string {
  if (basename(path).startsWith("*.")) {
    const names = existsSync(dirname(path)) ? readdirSync(dirname(path)) : [];
    return names
      .filter((name) => !name.startsWith(".") && extname(name) === extname(path))
      .toSorted()
      .join("/");
  }
  const stat = statSync(path, { throwIfNoEntry: false });
  return stat === undefined ? "absent" : `${stat.mtimeMs} ${stat.size} ${stat.ino}`;
}
