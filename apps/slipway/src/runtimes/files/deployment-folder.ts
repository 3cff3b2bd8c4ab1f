import { existsSync, rmSync, writeFileSync } from "node:fs";
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { readIfExists } from "../../secrets/private-files.ts";
import { renameWithRetry } from "../../storage/rename-with-retry.ts";
import { type FileFingerprints, listDir } from "./created-files.ts";

const CONTENTS = "contents.json";
const APP = "app";
/**
 * A marker file that exists from unpacking until the version goes live. Directories from earlier Slipway releases have no
 * marker, so they are treated as having been live.
 */
const NEW_MARK = "not-yet-live";
/** A marker file of a version that has served clients as a canary, or has received the environment's files. */
const DATA_MARK = "may-hold-data";
const PENDING_MOVE = "pending-move.json";

/** A decision to move files out of a version's directory. */
export interface PendingFileMove {
  readonly paths: readonly string[];
  /** The destination, relative to the environment's directory. */
  readonly to: string;
}

export interface UnpackedArtifactInfo {
  /** The environment whose files the deployment uses. */
  readonly files: string | undefined;
  readonly contents: FileFingerprints;
}

/** A deployment's directory, which contains its unpacked artifact and a subdirectory for each instance. */
export class DeploymentDir {
  readonly deployment: string;
  readonly path: string;
  /** The directory that the instances run in. */
  readonly app: string;

  constructor(parent: string, deployment: string) {
    this.deployment = deployment;
    this.path = join(parent, deployment);
    this.app = join(this.path, APP);
  }

  get isUnpacked(): boolean {
    return existsSync(join(this.path, CONTENTS));
  }

  /** Reads the artifact's metadata. Returns undefined until the artifact is fully unpacked. */
  read(): UnpackedArtifactInfo | undefined {
    const text = readIfExists(join(this.path, CONTENTS))?.toString();
    if (text === undefined) return undefined;
    const { files, contents } = JSON.parse(text) as { files?: string; contents: [string, string][] };
    return { files, contents: new Map(contents) };
  }

  write({ files, contents }: UnpackedArtifactInfo): Promise<void> {
    return writeAtomic(join(this.path, CONTENTS), JSON.stringify({ files, contents: [...contents] }));
  }

  get hasBeenLive(): boolean {
    return !existsSync(join(this.path, NEW_MARK));
  }

  markNew(): Promise<void> {
    return writeFile(join(this.path, NEW_MARK), "", { mode: 0o600 });
  }

  /** Removes the not-yet-live marker. This is synchronous, so that the marker is gone before the version can be stopped. */
  markLive(): void {
    try {
      rmSync(join(this.path, NEW_MARK), { force: true });
    } catch {
      // Ignore the error. This method is called again with the next desired state.
    }
  }

  /** False if the version has neither served clients nor received the environment's files. */
  get mayHoldData(): boolean {
    return this.hasBeenLive || existsSync(join(this.path, DATA_MARK));
  }

  /** Synchronous, so that the marker exists before the version receives a request. Throws if it cannot be written. */
  markHoldsData(): void {
    if (!this.mayHoldData) writeFileSync(join(this.path, DATA_MARK), "", { mode: 0o600 });
  }

  get pendingMove(): PendingFileMove | undefined {
    const text = readIfExists(join(this.path, PENDING_MOVE))?.toString();
    return text === undefined ? undefined : (JSON.parse(text) as PendingFileMove);
  }

  recordMove(move: PendingFileMove | undefined): Promise<void> {
    const path = join(this.path, PENDING_MOVE);
    return move === undefined ? rm(path, { force: true }) : writeAtomic(path, JSON.stringify(move));
  }

  /**
   * Lists the instances that use this directory. After a Slipway crash, an instance stays listed until it is known to have
   * exited.
   */
  async instances(): Promise<readonly string[]> {
    const entries = await listDir(this.path);
    return entries.filter((entry) => entry.isDirectory() && entry.name !== APP).map(({ name }) => name);
  }
}

/** Replaces a file atomically, so that it is complete even after a power failure. */
export async function writeAtomic(path: string, text: string): Promise<void> {
  await writeFile(`${path}.new`, text, { mode: 0o600, flush: true });
  await renameWithRetry(`${path}.new`, path);
}
