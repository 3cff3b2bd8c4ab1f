/** Watches all source files under a directory, for an application whose imports `dev` does not know. */
import { watch, type FSWatcher } from "node:fs";
import { lstat, readdir, realpath } from "node:fs/promises";
import { basename, join, relative } from "node:path";

/** Data files are excluded, because an application that writes one for each request would cause endless reloads. */
const SOURCE_FILE = /^\.env(\.|$)|^[^.].*\.([cm]?[jt]sx?|go)$/;
const SKIPPED_DIRECTORY = /^(\.|(node_modules|dist)$)/;
/** Deeper directories with these names can contain sources, such as the route `app/api/build`. */
const SKIPPED_TOP_DIRECTORY = /^(build|out|coverage|tmp|vendor)$/;
/** The operating system limits the watchers of each user, and the application's own server needs some. */
const DIRECTORIES_MAX = 4_000;

export class SourceTreeWatcher implements Disposable {
  readonly #watchers = new Map<string, FSWatcher>();
  readonly #onChange: () => void;
  readonly #onLimit: () => void;
  #root = "";
  #isClosed = false;
  #hasReachedLimit = false;

  /** `onLimit` is called once if there are too many directories to watch. */
  constructor(onChange: () => void, onLimit: () => void) {
    this.#onChange = onChange;
    this.#onLimit = onLimit;
  }

  /** Never rejects. A directory that cannot be watched is skipped, so the caller must also poll. */
  async start(root: string): Promise<void> {
    // Windows cannot watch a directory by its short name.
    this.#root = await realpath(root).catch(() => root);
    await this.#add(this.#root);
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
    for (const watcher of this.#watchers.values()) watcher.close();
  }

  async #add(top: string): Promise<void> {
    const queue = [top];
    for (const directory of queue) {
      if (this.#isClosed) return;
      const path = relative(this.#root, directory);
      if (SKIPPED_DIRECTORY.test(basename(path)) || SKIPPED_TOP_DIRECTORY.test(path)) continue;
      if (this.#watchers.size >= DIRECTORIES_MAX) return this.#reportLimit();
      try {
        this.#watch(directory);
        for (const entry of await readdir(directory, { withFileTypes: true }))
          if (entry.isDirectory()) queue.push(join(directory, entry.name));
      } catch (error) {
        const { code } = error as NodeJS.ErrnoException;
        if (code === "ENOSPC" || code === "EMFILE") return this.#reportLimit();
        // The directory was removed or is not readable.
      }
    }
  }

  #reportLimit(): void {
    if (!this.#hasReachedLimit) this.#onLimit();
    this.#hasReachedLimit = true;
  }

  #watch(directory: string): void {
    this.#unwatch(directory);
    const watcher = watch(directory, { persistent: false }, (event, name) => {
      if (name === null) return;
      if (SOURCE_FILE.test(name)) this.#onChange();
      if (event === "rename") void this.#update(join(directory, name));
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
    if (stat?.isDirectory() === true) await this.#add(path);
    else this.#unwatch(path);
  }
}
