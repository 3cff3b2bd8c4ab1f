/** Builds the record with which restored data knows that it was restored, and from which time on its past is lost. */

import {
  afterRestore,
  BinaryWriter,
  decodeRecords,
  encodeRecord,
  RESTORE_DOCUMENT,
  StateMachine,
  readRestoreHistory,
  Tables,
} from "@holdfast/engine";

import { errorMessage } from "../error-message.ts";
import { backupDataTime, type BackupManifest } from "./archive.ts";

/** The facts of one restore, which are the same in every partition. */
export type Restore = {
  readonly manifest: BackupManifest;
  readonly now: number;
  readonly activate: boolean;
  readonly onTables?: ((tables: Tables) => void) | undefined;
  readonly onNotice?: ((message: string) => void) | undefined;
};

/** Follows the records of one partition of a backup. */
export class RestoreRecordBuilder {
  readonly #restore: Restore;
  /** Undefined once the data has turned out to be unreadable. */
  #partition: StateMachine | undefined;

  constructor(rows: ConstructorParameters<typeof Tables>[0], restore: Restore) {
    this.#restore = restore;
    this.#attempt(() => (this.#partition = new StateMachine(new Tables(rows))));
  }

  replay(payload: Uint8Array): void {
    const partition = this.#partition;
    if (partition !== undefined)
      this.#attempt(() => decodeRecords(payload).forEach((record) => partition.apply(record)));
  }

  /** Returns the batch that must follow the replayed ones, or undefined if the data is unreadable. */
  build(): Uint8Array | undefined {
    const tables = this.#partition?.tables;
    return tables && this.#attempt(() => this.#encode(tables));
  }

  #encode(tables: Tables): Uint8Array {
    const { manifest, now, activate, onTables } = this.#restore;
    const { meta, settings } = tables;
    const backupAt = backupDataTime(manifest);
    const history = afterRestore(readRestoreHistory(tables), {
      now,
      backupAt,
      // Work moves between partitions, so they need one limit, which must precede the last record of each busy one.
      lostFrom: manifest.layout === undefined ? meta.now : (manifest.lastRecordAt ?? backupAt),
      isActive: activate || (manifest.restoreWindowMs ?? settings.restoreWindowMs ?? 0) === 0,
    });
    onTables?.(tables);
    const writer = new BinaryWriter();
    const changes = [{ key: RESTORE_DOCUMENT, text: JSON.stringify(history) }];
    encodeRecord(writer, { at: meta.now, body: { kind: "keep-documents" }, documents: changes });
    return writer.take();
  }

  /** The files of unreadable data can still help with a repair. With a restore window, they must not become active unnoticed. */
  #attempt<Result>(read: () => Result): Result | undefined {
    try {
      return read();
    } catch (error) {
      if (this.#restore.manifest.restoreWindowMs !== undefined) throw error;
      this.#partition = undefined;
      this.#restore.onNotice?.(
        `The files are restored, but this version cannot read all of their data: ${errorMessage(error)}. Run holdfast doctor before you start a server`,
      );
      return undefined;
    }
  }
}
