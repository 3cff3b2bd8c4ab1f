import { dirname, normalize } from "node:path";

import type { Disk, DiskFile } from "../disk.ts";

/** The default sector size. In a power cut, each sector of an unsynced write independently survives or is lost. */
const SECTOR_BYTES = 512;

/**
 * The data that reads return after a failed sync that stored nothing. ext4 and XFS return the new contents, and Btrfs
 * returns the old contents.
 */
export type FailedSyncData = "what was written" | "what was there";

/** The error code that a stopped machine throws. */
export const STOPPED = "STOPPED";

/** The faults that a test can inject: the process stops during a change, or a sync, open, read or write fails. */
export type InjectedFault = "stop" | "sync" | "open" | "read" | "full";

export type FaultDiskOptions = {
  /** Returns a random number, 0 ≤ x < 1. It determines what survives a power cut. */
  readonly random: () => number;
  /** The maximum total size of all files, in bytes. */
  readonly capacityBytes?: number;
  /** The sector size: 512 or 4096. */
  readonly sectorBytes?: number;
};

type PowerCutOptions = {
  /** The probability that a sector of an unsynced write reaches the disk, drawn independently for each sector. */
  readonly survival?: number;
  /** The probability that a sector that was being written contains garbage instead. */
  readonly garbage?: number;
};

/** One file, independent of its names. `cache` is what reads see, `durable` is what survives a power cut. */
class Inode {
  cache: Uint8Array = new Uint8Array(0);
  durable: Uint8Array = new Uint8Array(0);
  /** Sectors written since the last sync, each with its successive contents. */
  dirty = new Map<number, Uint8Array[]>();
}

type NameChange = { readonly name: string; readonly inode: Inode | undefined };

/** A directory, with both the names that processes see and the names that would survive a power cut. */
class Directory {
  readonly names = new Map<string, Inode>();
  readonly durable = new Map<string, Inode>();
  /** The changes since the last sync. The changes within one element survive atomically. */
  pending: NameChange[][] = [];
}

/** An in-memory disk for tests. It can lose unsynced data, fill up, fail and corrupt data. */
export class FaultDisk implements Disk {
  readonly #random: () => number;
  readonly #directories = new Map<string, Directory>();
  #capacity: number;
  #life = 0;
  readonly #sectorBytes: number;
  #syncsUntilFailure = 0;
  #failedSyncLeaves: FailedSyncData = "what was written";
  #opensUntilFailure = 0;
  #readsUntilFailure = 0;
  #writesUntilFull = 0;
  #refuseWrite = false;
  #operationsLeft: number = Number.POSITIVE_INFINITY;

  /** The number of mutating calls so far. `stopAfter` can stop at any of them. */
  operations = 0;
  /** The number of faults that occurred, by kind. Faults that were scheduled but never triggered do not count. */
  readonly injected = new Map<InjectedFault, number>();
  /** Counters for tests that limit the number of disk operations. */
  writes = 0;
  syncs = 0;
  /** The maximum number of bytes that one pwrite accepts. A small value causes short writes. */
  writeBytesMax: number = Number.POSITIVE_INFINITY;

  constructor(options: FaultDiskOptions) {
    this.#random = options.random;
    this.#capacity = options.capacityBytes ?? Number.POSITIVE_INFINITY;
    this.#sectorBytes = options.sectorBytes ?? SECTOR_BYTES;
  }

  open(path: string, mode: "create" | "write" | "read"): DiskFile {
    if (this.#opensUntilFailure > 0 && --this.#opensUntilFailure === 0)
      throw this.#inject("open", "EMFILE", path);
    const directory = this.#directory(dirname(path));
    let inode = directory.names.get(normalize(path));
    if (mode === "create") {
      if (inode !== undefined) throw systemError("EEXIST", path);
      this.#change(path);
      inode = new Inode();
      directory.names.set(normalize(path), inode);
      directory.pending.push([{ name: normalize(path), inode }]);
    }
    if (inode === undefined) throw systemError("ENOENT", path);
    return this.#handle(inode, path);
  }

  list(directory: string): string[] {
    return [...this.#directory(directory).names.keys()].map((path) => path.slice(directory.length + 1));
  }

  rename(from: string, to: string): void {
    const directory = this.#directory(dirname(from));
    const inode = directory.names.get(normalize(from));
    if (inode === undefined) throw systemError("ENOENT", from);
    this.#change(from);
    directory.names.delete(normalize(from));
    directory.names.set(normalize(to), inode);
    directory.pending.push([
      { name: normalize(from), inode: undefined },
      { name: normalize(to), inode },
    ]);
  }

  unlink(path: string): void {
    const directory = this.#directory(dirname(path));
    if (!directory.names.has(normalize(path))) throw systemError("ENOENT", path);
    this.#change(path);
    directory.names.delete(normalize(path));
    directory.pending.push([{ name: normalize(path), inode: undefined }]);
  }

  makeDirectory(directory: string): void {
    if (!this.#directories.has(normalize(directory)))
      this.#directories.set(normalize(directory), new Directory());
  }

  syncDirectory(path: string): void {
    const directory = this.#directory(path);
    if (this.#change(path)) throw systemError(STOPPED, path);
    directory.pending = [];
    directory.durable.clear();
    for (const [name, inode] of directory.names) directory.durable.set(name, inode);
  }

  /** Simulates the death of the process. Its writes stay in the kernel's cache, and its open files are closed. */
  killProcess(): void {
    this.#life += 1;
    this.#operationsLeft = Number.POSITIVE_INFINITY;
  }

  /** Simulates a power cut. An arbitrary subset of the unsynced changes survives. */
  cutPower(options: PowerCutOptions = {}): void {
    this.killProcess();
    const survival = options.survival ?? this.#random();
    for (const directory of this.#directories.values()) {
      this.#settleNames(directory, survival);
      for (const inode of new Set(directory.names.values()))
        this.#settle(inode, survival, options.garbage ?? 0);
    }
  }

  /**
   * Stops the machine during the `count`th change from now. That change may be partially applied, and every later one fails
   * with `STOPPED`. Call `killProcess` or `cutPower` next.
   */
  stopAfter(count: number): void {
    this.#operationsLeft = count;
  }

  /** Makes the `count`th datasync from now fail and lose its data. 0 disables the fault. */
  failSync(count: number, leaves: FailedSyncData = "what was written"): void {
    this.#syncsUntilFailure = count;
    this.#failedSyncLeaves = leaves;
  }

  /** Makes the `count`th open from now fail for lack of file descriptors. 0 disables the fault. */
  failOpen(count: number): void {
    this.#opensUntilFailure = count;
  }

  /** Makes the `count`th read from now fail. 0 disables the fault. */
  failRead(count: number): void {
    this.#readsUntilFailure = count;
  }

  /**
   * Makes the `count`th write from now a short write, and makes the next one fail for lack of space, even if it overwrites
   * existing data.
   */
  fillAtWrite(count: number): void {
    this.#writesUntilFull = count;
    this.#refuseWrite = false;
  }

  setCapacity(bytes: number): void {
    this.#capacity = bytes;
  }

  usedBytes(): number {
    let used = 0;
    for (const directory of this.#directories.values()) {
      for (const inode of new Set(directory.names.values())) used += inode.cache.length;
    }
    return used;
  }

  /** Flips bits in a file's stored contents. */
  corrupt(path: string, offset: number, mask: number): void {
    const inode = this.#inode(path);
    for (const bytes of [inode.cache, inode.durable]) bytes[offset] = (bytes[offset] ?? 0) ^ mask;
  }

  contents(path: string): Uint8Array {
    return this.#inode(path).cache.slice();
  }

  /** Adds a durable file, like a restore from a backup. */
  place(path: string, bytes: Uint8Array): void {
    const directory = this.#directory(dirname(path));
    const inode = new Inode();
    inode.cache = bytes.slice();
    inode.durable = bytes.slice();
    directory.names.set(normalize(path), inode);
    directory.durable.set(normalize(path), inode);
  }

  /** Returns an independent copy of the disk in its current state. */
  clone(): FaultDisk {
    const copy = new FaultDisk({ random: this.#random, capacityBytes: this.#capacity });
    for (const [path, directory] of this.#directories) {
      copy.makeDirectory(path);
      for (const [name, inode] of directory.names) copy.place(name, inode.cache);
    }
    return copy;
  }

  /**
   * Counts a change, and throws if the machine has stopped. Returns true if it stops during this change, which is then only
   * partially applied.
   */
  #change(path: string): boolean {
    this.operations += 1;
    this.#operationsLeft -= 1;
    if (this.#operationsLeft < 0) throw systemError(STOPPED, path);
    if (this.#operationsLeft > 0) return false;
    this.#count("stop");
    return true;
  }

  #inject(fault: InjectedFault, code: string, path: string): Error {
    this.#count(fault);
    return systemError(code, path);
  }

  #count(fault: InjectedFault): void {
    this.injected.set(fault, (this.injected.get(fault) ?? 0) + 1);
  }

  #directory(path: string): Directory {
    const directory = this.#directories.get(normalize(path));
    if (directory === undefined) throw systemError("ENOENT", path);
    return directory;
  }

  #inode(path: string): Inode {
    const inode = this.#directory(dirname(path)).names.get(normalize(path));
    if (inode === undefined) throw systemError("ENOENT", path);
    return inode;
  }

  #handle(inode: Inode, path: string): DiskFile {
    const life = this.#life;
    let open = true;
    const use = (): Inode => {
      if (!open || life !== this.#life) throw systemError("EBADF", path);
      return inode;
    };
    return {
      pwrite: (bytes, offset) => this.#pwrite(use(), bytes, offset, path),
      pread: (into, offset) => {
        if (this.#readsUntilFailure > 0 && --this.#readsUntilFailure === 0)
          throw this.#inject("read", "EIO", path);
        const { cache } = use();
        const bytes = cache.subarray(offset, Math.min(offset + into.length, cache.length));
        into.set(bytes);
        return bytes.length;
      },
      datasync: () => this.#datasync(use(), path),
      truncate: (size) => {
        use().cache = resized(inode.cache, size);
      },
      size: () => use().cache.length,
      close: () => {
        open = false;
      },
    };
  }

  #pwrite(inode: Inode, bytes: Uint8Array, offset: number, path: string): number {
    this.writes += 1;
    const stopping = this.#change(path);
    let length = Math.min(bytes.length, this.writeBytesMax);
    if (this.#writesUntilFull > 0 && --this.#writesUntilFull === 0) {
      // The next write, which carries the remaining bytes, will fail.
      length = Math.floor(length * this.#random());
      this.#refuseWrite = length > 0;
      if (length === 0) throw this.#inject("full", "ENOSPC", path);
    } else if (this.#refuseWrite) {
      this.#refuseWrite = false;
      throw this.#inject("full", "ENOSPC", path);
    }
    const room = this.#capacity - this.usedBytes();
    const growth = offset + length - inode.cache.length;
    if (growth > room) length -= growth - Math.max(0, room);
    if (length <= 0 && bytes.length > 0) throw this.#inject("full", "ENOSPC", path);

    if (offset + length > inode.cache.length) inode.cache = resized(inode.cache, offset + length);
    inode.cache.set(bytes.subarray(0, length), offset);
    const lastSector = Math.floor((offset + length - 1) / this.#sectorBytes);
    for (let sector = Math.floor(offset / this.#sectorBytes); sector <= lastSector; sector++) {
      const versions = inode.dirty.get(sector) ?? [];
      versions.push(inode.cache.slice(sector * this.#sectorBytes, (sector + 1) * this.#sectorBytes));
      inode.dirty.set(sector, versions);
    }
    if (stopping) throw systemError(STOPPED, path);
    return length;
  }

  #datasync(inode: Inode, path: string): void {
    this.syncs += 1;
    if (this.#change(path)) throw systemError(STOPPED, path);
    const failing = this.#syncsUntilFailure === 1;
    if (this.#syncsUntilFailure > 0) this.#syncsUntilFailure -= 1;
    const dirty = [...inode.dirty.keys()];
    inode.dirty.clear();
    if (failing) {
      if (this.#failedSyncLeaves === "what was there") inode.cache = inode.durable.slice();
      throw this.#inject("sync", "EIO", path);
    }
    if (inode.durable.length !== inode.cache.length)
      inode.durable = resized(inode.durable, inode.cache.length);
    for (const sector of dirty) {
      const offset = sector * this.#sectorBytes;
      inode.durable.set(inode.cache.subarray(offset, offset + this.#sectorBytes), offset);
    }
  }

  #settleNames(directory: Directory, survival: number): void {
    for (const changes of directory.pending) {
      if (this.#random() >= survival) continue;
      for (const { name, inode } of changes) {
        if (inode === undefined) directory.durable.delete(name);
        else directory.durable.set(name, inode);
      }
    }
    directory.pending = [];
    directory.names.clear();
    for (const [name, inode] of directory.durable) directory.names.set(name, inode);
  }

  #settle(inode: Inode, survival: number, garbage: number): void {
    const sized = inode.cache.length === inode.durable.length || this.#random() < survival;
    const bytes = new Uint8Array(sized ? inode.cache.length : inode.durable.length);
    bytes.set(inode.durable.subarray(0, bytes.length));
    for (const [sector, versions] of inode.dirty) {
      const offset = sector * this.#sectorBytes;
      if (offset >= bytes.length || this.#random() >= survival) continue;
      const version = versions[Math.floor(this.#random() * versions.length)] ?? new Uint8Array(0);
      const content =
        this.#random() < garbage ? version.map(() => Math.floor(this.#random() * 256)) : version;
      bytes.set(content.subarray(0, bytes.length - offset), offset);
    }
    inode.durable = bytes;
    inode.cache = bytes.slice();
    inode.dirty.clear();
  }
}

function resized(bytes: Uint8Array, size: number): Uint8Array {
  const copy = new Uint8Array(size);
  copy.set(bytes.subarray(0, size));
  return copy;
}

function systemError(code: string, path: string): Error {
  return Object.assign(new Error(`${code}: injected, '${path}'`), { code });
}
