/** Stores the pauses of automatic deployments. A pause belongs to the project, so reconnecting does not end it. */

import type { GitPause } from "../model/git-pause.ts";
import type { DbReader, DbTransaction } from "./database.ts";
import { deleteRecord, getRecord, putRecord } from "./named-records.ts";

const PREFIX = "git-pause/";

export function readGitPause(read: DbReader, projectId: string): Promise<GitPause | undefined> {
  return getRecord(read, PREFIX + projectId);
}

export function saveGitPause(change: DbTransaction, projectId: string, pause: GitPause): Promise<void> {
  return putRecord(change, PREFIX + projectId, pause);
}

export function deleteGitPause(change: DbTransaction, projectId: string): Promise<void> {
  return deleteRecord(change, PREFIX + projectId);
}
