/** Watches all source files under a directory, for an application whose imports `dev` does not know. */
import { watch, type FSWatcher } from "node:fs";
import { lstat, readdir, realpath } from "node:fs/promises";
import { join } from "node:path";

/** Data files are excluded, because an application that writes one for each request would cause endless reloads. */
const SOURCE_FILE = /^\.env(\.|$)|^[^.].*\.([cm]?[jt]sx?|go)$/;
const SKIPPED_DIRECTORY = /^(\.|node_modules$)/;
/** The operating system limits the watchers of each user, and the application's own server needs some. */
const DIRECTORIES_MAX = 4_000;

export class SourceTreeWatcher implements Disposable {
  readonly #watchers = new Map<string, FSWatcher>();
  readonly #onChange: () => void;
  #isClosed = false;

  constructor(onChange: () => void) {
    this.#onChange = onChange;
  }

  /** Never rejects. A directory that cannot be watched is skipped, so the caller must also poll. */
  async add(root: string): Promise<void> {
    // Windows cannot watch a directory by its short name.
    const queue = [await realpath(root).catch(() => root)];
    for (const directory of queue) {
      if (this.#isClosed || this.#watchers.size >= DIRECTORIES_MAX) return;
      try {
        this.#watch(directory);
        for (const entry of await readdir(directory, { withFileTypes: true }))
          if (entry.isDirectory() && !SKIPPED_DIRECTORY.test(entry.name))
            queue.push(join(directory, entry.name));
      } catch {
        // The directory was removed or is not readable.
      }
    }
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
    for (const watcher of this.#watchers.values()) watcher.close();
  }

  #watch(directory: string): void {
    this.#unwatch(directory);
    const watcher = watch(directory, { persistent: false }, (event, name) => {
      if (name === null) return;
      if (SOURCE_FILE.test(name)) this.#onChange();
      if (event === "rename" && !SKIPPED_DIRECTORY.test(name)) void this.#update(join(directory, name));
    });
    watcher.on("error", () => this.#unwatch(directory));
    this.#watchers.set(directory, watcher);
  }

  #unwatch(directory: string): void {
    this.#watchers.get(directory)?.close();
    this.#watchers.delete(directory);
  }

  async #update(path: string): Promise<void> {
    const stat = await lstat(path).catch(() => undefined);
    if (stat?.isDirectory() === true) await this.add(path);
    else this.#unwatch(path);
  }
}
