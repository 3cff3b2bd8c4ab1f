/** An in-memory leader that writes shared checkpoints, and a server that loads them. */

import { setImmediate } from "node:timers/promises";

import { MemoryStore } from "@holdfast/storage";
import { packBackup, unpackBackup } from "@holdfast/storage/backup";
import { SharedLog } from "@holdfast/storage/shared";

import { EntryMemory, MemoryEntryStore } from "../../../../storage/src/testing/memory-entry-store.ts";
import { LOG_MARK_META_KEY } from "../../runtime/processor/checkpointer.ts";
import { checkpointLogId, verifyCheckpoint } from "../checkpoint-storage.ts";
import { SharedCheckpoints, type SharedCheckpointsOptions } from "../shared-checkpoints.ts";
import { openStoreReplica } from "../store-replica.ts";

export class Installation {
  readonly database = new EntryMemory();
  readonly entries = new MemoryEntryStore(this.database);
  readonly warnings: string[] = [];
  readonly bucket: EntryMemory;
  readonly storage;
  /** The options of later leaders, and the size of their stores. */
  options: Partial<SharedCheckpointsOptions> = { logBytesMax: 8_000 };
  storeBytes = 16;
  /** The data directory of the server that `start` starts. */
  local = { appliedPosition: 0, tables: new Map() };

  constructor(address = "postgres://db/shop", bucket = new EntryMemory()) {
    this.bucket = bucket;
    const { files } = new MemoryEntryStore(bucket);
    this.storage = { backend: this.entries.files, bucket: { files, owner: checkpointLogId(address) } };
  }

  /** Copies the database. The copy uses the same bucket. */
  copy(address?: string): Installation {
    const copy = new Installation(address, this.bucket);
    copy.database.first = this.database.first;
    for (const entry of this.database.entries.values()) copy.database.add(entry);
    return copy;
  }

  get names(): string[] {
    return [...this.bucket.files.keys()].toSorted();
  }

  /** Gives the checkpoints the names that earlier versions used. */
  removeMarks(): void {
    for (const name of this.names) {
      this.bucket.files.set(name.replace(/(\d{16})-.*/, "$1.tar"), this.bucket.files.get(name));
      this.bucket.files.delete(name);
    }
  }

  async lead(repair?) {
    const delays: number[] = [];
    let wake = (): void => {};
    let now = 0;
    const after = (ms, run) => {
      delays.push(ms);
      wake = run;
      return () => {};
    };
    const checkpoints = new SharedCheckpoints({
      clock: { after, elapsed: () => now },
      storage: this.storage,
      verify: verifyCheckpoint,
      onWarning: (message) => this.warnings.push(message),
      ...this.options,
    });
    const log = await this.#openLog(() => checkpoints.trimMax);
    await log.lead();
    const backUp = async () => {
      const position = log.tail();
      const contents = [log.markOf(position), new Uint8Array(this.storeBytes - 16)];
      const file = { name: "checkpoint.db", bytes: this.storeBytes, contents };
      return { ...packBackup({ version: "0", time: "2026-01-01T00:00:00Z", position }, [file]), position };
    };
    const subject = { log, progress: 0, loggedBytes: 0, backUp };
    checkpoints.keep(subject, repair);
    /** Appends an entry, runs the checkpoint loop once, and trims the log as far as that allows. */
    const tick = async (ms = 1_000) => {
      await log.append({ position: log.tail() + 1, payload: Uint8Array.of(1) }, log.tail());
      subject.progress = log.tail();
      now += ms;
      const { length } = delays;
      wake();
      while (delays.length === length) await setImmediate();
      await log.trim(log.tail());
    };
    /** Makes a checkpoint due, `count` times. */
    const write = async (count = 1) => {
      for (let index = 0; index < count; index++) {
        subject.loggedBytes += 1_000;
        await tick();
      }
    };
    return { log, checkpoints, subject, delays, tick, write };
  }

  /** Starts a server, and returns the position of its store. */
  async start(open = () => MemoryStore.open({ memory: this.local })): Promise<number> {
    const remove = () => void (this.local = { appliedPosition: 0, tables: new Map() });
    const replace = async (contents) => {
      let value;
      const sink = { onManifest() {}, onFile: () => (chunk) => void (value ??= chunk) };
      const { position } = await unpackBackup(contents, sink);
      remove();
      await (await open()).commit([{ table: "meta", key: LOG_MARK_META_KEY, value }], position);
    };
    const store = await openStoreReplica({
      place: { name: "data", open, replace, remove },
      log: await this.#openLog(),
      storage: this.storage,
      onNotice: (message) => this.warnings.push(message),
    });
    return store.appliedPosition();
  }

  #openLog(trimMax = () => 0): Promise<SharedLog> {
    return SharedLog.open({ store: this.entries, writer: "server", edition: 1, trimMax });
  }
}
