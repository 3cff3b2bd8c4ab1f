/** Builds the record with which restored data knows that it was restored, and from which time on its past is lost. */

import {
  afterRestore,
  BinaryWriter,
  decodeRecords,
  documentRowKey,
  encodeRecord,
  RESTORE_DOCUMENT,
  StateMachine,
  Tables,
  type RestoreHistory,
} from "@holdfast/engine";

import type { BackupManifest } from "./archive.ts";

/** The facts of one restore, which are the same in every partition. */
export type Restore = { readonly manifest: BackupManifest; readonly now: number; readonly activate: boolean };

/** Follows the records of one partition of a backup. */
export class RestoreRecordBuilder {
  readonly #partition: StateMachine;

  constructor(rows: ConstructorParameters<typeof Tables>[0]) {
    this.#partition = new StateMachine(new Tables(rows));
  }

  replay(payload: Uint8Array): void {
    for (const record of decodeRecords(payload)) this.#partition.apply(record);
  }

  /** Returns the batch that must follow the replayed ones. */
  build({ manifest, now, activate }: Restore): Uint8Array {
    const { documents, meta, settings } = this.#partition.tables;
    const stored = documents.get(documentRowKey(RESTORE_DOCUMENT))?.text;
    const backupAt = Date.parse(manifest.time);
    const history = afterRestore(stored === undefined ? undefined : (JSON.parse(stored) as RestoreHistory), {
      now,
      backupAt,
      // Work moves between partitions, so they need one limit, which must precede the last record of each busy one.
      lostFrom: manifest.layout === undefined ? meta.now : backupAt,
      isActive: activate || (settings.restoreWindowMs ?? 0) === 0,
    });
    const writer = new BinaryWriter();
    const changes = [{ key: RESTORE_DOCUMENT, text: JSON.stringify(history) }];
    encodeRecord(writer, { at: meta.now, body: { kind: "keep-documents" }, documents: changes });
    return writer.take();
  }
}
