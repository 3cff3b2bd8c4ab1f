/** A directory tree, identified by the digest of its contents. Equal files always have the same digest. */
export interface Tree {
  /** "sha256:" and 64 hexadecimal digits. */
  readonly digest: string;
  readonly files: number;
  /** Size of the packed tree. */
  readonly bytes: number;
}

/** "1 file", "12 files". */
export function shownFiles({ files }: Pick<Tree, "files">): string {
  return files === 1 ? "1 file" : `${files} files`;
}

/** Whether a file or folder is not part of the tree. The path is relative, with forward slashes. */
export type LeaveOut = (path: string, isFolder: boolean) => boolean;

export interface PutOptions {
  /**
   * Symbolic links that lead out of the tree. Those of a source are refused, because they lead nowhere once it is unpacked
   * elsewhere. An artifact may link to what is installed on the machine. Default: "refuse".
   */
  readonly linksOut?: "refuse" | "keep";
}

/**
 * Stores trees of sources and artifacts by the digest of their contents, with the permissions of their files.
 *
 * A tree is either complete or missing: `put` writes it under another name, syncs it and renames it. It is deleted when its last
 * holder has released it. So two deployments of the same source share a tree, and neither can delete it for the other.
 *
 * `put`, `hold` and `unpack` may throw `StoreUnavailableError`.
 */
export interface TreeStore {
  /**
   * Packs `directory` and holds it for `holder`. Doing it again changes nothing.
   *
   * @throws TerminalError "upload_too_large" when the tree is too large, and "source_invalid" when a file's name or a link cannot
   *   be kept. Both name the file.
   */
  put(directory: string, holder: string, leaveOut: LeaveOut, options?: PutOptions): Promise<Tree>;
  /** The digest that `put` would give it, without storing it. */
  digestOf(directory: string, leaveOut: LeaveOut): Promise<string>;
  /** Holds a tree for one more holder, also if the store cannot be asked about it. False when it is no longer stored. */
  hold(digest: string, holder: string): Promise<boolean>;
  /**
   * Writes the tree into `directory`, which must not exist. Fails when what is stored does not match its digest.
   *
   * @throws TerminalError "not_stored"
   */
  unpack(digest: string, directory: string): Promise<void>;
  /** Releases all trees of `holder`. Repeating it changes nothing. */
  release(holder: string): Promise<void>;
}
