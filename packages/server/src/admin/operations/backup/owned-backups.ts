/**
 * Records which scheduled backups an installation has created. The record is in the log, so it survives a failover. A copy of
 * the data inherits the record, but has another owner and ignores it. Even a copy with the same owner, such as a disk image,
 * never learns the names of the original's later backups.
 */

import { shape, DocumentCodec } from "../../../base/index.ts";
import { readDocument, type EngineAccess } from "../../../runtime/index.ts";

const KEY = "backups/owned";

type Owned = { readonly owner: string; readonly names: readonly string[] };

const DOCUMENT = new DocumentCodec<Owned>({
  name: "list of scheduled backups",
  shape: shape.object<Owned>({ owner: shape.string, names: shape.array(shape.string) }),
});

export type OwnedBackupRegistry = {
  read(): readonly string[];
  /** Resolves when the names are durable. */
  write(names: readonly string[]): Promise<void>;
};

export type BackupOwnerEngine = Pick<EngineAccess, "tables" | "propose">;

export function ownedBackupRegistry(engine: BackupOwnerEngine, getOwner: () => string): OwnedBackupRegistry {
  return {
    read() {
      const text = readDocument(engine.tables, KEY);
      if (text === undefined) return [];
      const { owner, names } = DOCUMENT.read(KEY, text);
      return owner === getOwner() ? names : [];
    },
    async write(names) {
      const text = DOCUMENT.write({ owner: getOwner(), names });
      await engine.propose({ kind: "keep-documents" }, [{ key: KEY, text }]);
    },
  };
}
