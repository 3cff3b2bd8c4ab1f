import { randomUUID } from "node:crypto";
import { rm } from "node:fs/promises";
import { join } from "node:path";

import type { SlipwayDb } from "../database/database.ts";
import { findFinishedStep } from "../database/step-recorder.ts";
import { withWarningLines } from "../model/image-warnings.ts";
import { formatFileCount, type DirTreeRef, type FileTreeStore } from "../model/interfaces/file-tree-store.ts";
import type { DeployStepStore } from "../model/interfaces/step-recorder.ts";

interface StoredSourceDeps {
  readonly database: SlipwayDb;
  readonly store: FileTreeStore;
  readonly recorder: DeployStepStore;
  readonly workDirectory: string;
}

/**
 * Returns the source that an earlier attempt has stored, without reading its origin, which a new leader may not have.
 *
 * Crash argument: an attempt records the tree's holder, stores the tree, and then finishes the step. Until then, the deployment
 * holds only its source, so the holder identifies a tree whose step was interrupted.
 */
export async function findStoredSource(
  { database, store, recorder, workDirectory }: StoredSourceDeps,
  deployment: string,
  warnings: readonly string[] = [],
): Promise<DirTreeRef | undefined> {
  const step = { deployment, name: "upload", key: `upload:${deployment}` };
  const result = (await findFinishedStep(database.read, step))?.result;
  if (typeof result === "string") return JSON.parse(result) as DirTreeRef;
  const held = await database.read
    .selectFrom("treeHolder")
    .select("tree")
    .where("holder", "=", deployment)
    .execute();
  for (const digest of held.map(({ tree }) => `sha256:${tree}`)) {
    // An unreachable store is recorded as a failed attempt, which shows users why the deployment waits.
    const isStored = await store
      .hold(digest, deployment)
      .catch((error: unknown) => recorder.record<boolean>(step, () => Promise.reject(error as Error)));
    if (!isStored) continue;
    const folder = join(workDirectory, `${deployment}-${randomUUID()}`);
    // The file count and the size were lost with the attempt, so the tree is packed again.
    const repack = async (): Promise<DirTreeRef> => {
      await store.unpack(digest, folder);
      return store.put(folder, deployment, () => false);
    };
    try {
      return await recorder.record(step, repack, (tree) => withWarningLines(formatFileCount(tree), warnings));
    } finally {
      await rm(folder, { recursive: true, force: true });
    }
  }
  return undefined;
}
