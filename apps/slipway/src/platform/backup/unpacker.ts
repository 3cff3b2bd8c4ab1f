import { chmod, lutimes, mkdir, open, symlink, type FileHandle } from "node:fs/promises";
import { sep } from "node:path";

import { TarError } from "../../storage/tar-header.ts";
import { isValidWindowsPath } from "../../storage/windows-files.ts";
import { BackupError } from "../backup-error.ts";
import type { BackupEntry } from "./backup-file.ts";
import { toByteString, type ByteString } from "./snapshot.ts";

/** Excludes the setuid and setgid bits, which would let a program run as the restoring user. */
const FILE_PERMISSIONS = 0o777;
/** The number of files that are synced in one batch. */
const UNSYNCED_MAX = 64;

type Unpacked = Required<BackupEntry<Buffer>>;

/** Writes the entries of a backup into a directory, and never outside it. */
export class BackupUnpacker implements AsyncDisposable {
  readonly #directory: ByteString;
  readonly #earlier: ByteString;
  /** The directories that this unpacker created, which are therefore known not to be symbolic links. */
  readonly #folders = new Map<ByteString, Pick<Unpacked, "mode" | "time">>();
  readonly #unsynced: FileHandle[] = [];

  /** Links that point into the `earlier` directory are rewritten to point into `directory`. */
  constructor(directory: string, earlier: string) {
    this.#directory = toByteString(directory);
    this.#earlier = toByteString(earlier);
  }

  async write({ type, mode, time, content, ...names }: Unpacked): Promise<void> {
    const path = names.path.toString("latin1");
    const steps = path.split("/");
    const isInside = steps.every((step) => !["", ".", ".."].includes(step));
    if (!isInside || (steps.length > 1 && !this.#folders.has(steps.slice(0, -1).join("/"))))
      throw new TarError("An entry is outside the archive's directories.");
    if (process.platform === "win32" && !isValidWindowsPath(path))
      throw new BackupError(
        "restore_refused",
        `The backup contains "${names.path.toString()}", which is not a valid file name on Windows.\nRestore it on Linux or macOS.`,
      );
    const location = this.#resolvePath(path);
    if (type === "5") {
      if (!this.#folders.has(path)) await mkdir(location, 0o700);
      this.#folders.set(path, { mode, time });
    } else if (type === "2") {
      const target = names.target.toString("latin1");
      const isOwn = target.startsWith(this.#earlier + sep);
      await symlink(
        isOwn ? this.#resolvePath(target.slice(this.#earlier.length + 1)) : names.target,
        location,
      ).catch((error: NodeJS.ErrnoException) => {
        if (process.platform !== "win32" || error.code !== "EPERM") throw error;
        throw new BackupError(
          "restore_refused",
          `The backup contains the symbolic link "${names.path.toString()}".\nEnable Developer Mode in Windows, and restore it again.`,
        );
      });
      await lutimes(location, time, time);
    } else {
      const file = await open(location, "wx", 0o600);
      this.#unsynced.push(file);
      for await (const chunk of content) await file.writeFile(chunk);
      await file.chmod(mode & FILE_PERMISSIONS);
      await file.utimes(time, time);
      if (this.#unsynced.length === UNSYNCED_MAX) await this.#sync();
    }
  }

  /** Syncs everything to disk. Sets directory modes last, innermost first, because some directories are read-only. */
  async finish(): Promise<void> {
    for (const [path, { mode, time }] of [...this.#folders].toReversed()) {
      if (process.platform !== "win32") this.#unsynced.push(await open(this.#resolvePath(path), "r"));
      await lutimes(this.#resolvePath(path), time, time);
      await chmod(this.#resolvePath(path), mode);
      if (this.#unsynced.length >= UNSYNCED_MAX) await this.#sync();
    }
    await this.#sync();
  }

  async #sync(): Promise<void> {
    await Promise.all(this.#unsynced.map((file) => file.sync()));
    await this[Symbol.asyncDispose]();
  }

  #resolvePath(path: ByteString): Buffer {
    return Buffer.from(`${this.#directory}/${path}`, "latin1");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const file of this.#unsynced.splice(0)) await file.close();
  }
}
