/** A directory tree, identified by the digest of its contents. Equal files always have the same digest. */
export interface DirTreeRef {
  /** "sha256:" and 64 hexadecimal digits. */
  readonly digest: string;
  readonly files: number;
  /** Size of the packed tree. */
  readonly bytes: number;
}

/** Formats the file count, such as "1 file" or "12 files". */
export function formatFileCount({ files }: Pick<DirTreeRef, "files">): string {
  return files === 1 ? "1 file" : `${files} files`;
}

/** Returns whether to exclude a file or directory from the tree. The path is relative and uses forward slashes. */
export type ExcludeFilter = (path: string, isFolder: boolean) => boolean;

export interface PutTreeOptions {
  /**
   * How to handle symbolic links that point outside the tree. In a source tree they are rejected, because they would dangle
   * once the tree is unpacked elsewhere. In an artifact they are kept, because they may point to software installed on the
   * machine. Default: "refuse".
   */
  readonly linksOut?: "refuse" | "keep";
}

/**
 * Stores source and artifact trees, with their file permissions, by content digest.
 *
 * A tree is either complete or missing: `put` writes it under a temporary name, syncs it and renames it. A tree is deleted
 * when its last holder releases it. Two deployments of the same source therefore share a tree, and neither can delete it
 * while the other needs it.
 *
 * `put`, `hold` and `unpack` may throw `StoreUnavailableError`.
 */
export interface FileTreeStore {
  /**
   * Packs `directory` and holds the tree for `holder`. Idempotent.
   *
   * @throws TerminalError "upload_too_large" if the tree is too large, or "source_invalid" if a file name or link cannot be
   * stored. Both name the file.
   */
  put(
    directory: string,
    holder: string,
    leaveOut: ExcludeFilter,
    options?: PutTreeOptions,
  ): Promise<DirTreeRef>;
  /** Returns the digest that `put` would produce, without storing the tree. */
  digestOf(directory: string, leaveOut: ExcludeFilter): Promise<string>;
  /**
   * Adds a holder to a tree, which prevents the tree from being deleted. The holder is added even if the underlying store is
   * unavailable. Returns false if the tree is no longer stored.
   */
  hold(digest: string, holder: string): Promise<boolean>;
  /**
   * Unpacks the tree into `directory`, which must not exist. Fails if the stored data does not match its digest.
   *
   * @throws TerminalError "not_stored"
   */
  unpack(digest: string, directory: string): Promise<void>;
  /** Releases all trees of `holder`. Idempotent. */
  release(holder: string): Promise<void>;
}

export interface SourceUploadLookup {
  /** Returns the deployment's source if it has arrived, even if no completion notice was received. Otherwise returns null. */
  find(deployment: string): Promise<DirTreeRef | null>;
}
