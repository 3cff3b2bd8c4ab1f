/** Adjusts the data at the first active start after a restore. This finishes before the engine opens, and is idempotent. */

import { rm } from "node:fs/promises";
import { join } from "node:path";

import { stopIfUnrouted } from "../../database/activate-deployment.ts";
import { recordAudit } from "../../database/audit.ts";
import type { DbTransaction } from "../../database/database.ts";
import { markGitHeadsRestored } from "../../database/git-heads.ts";
import { deleteRecord, getRecord, putRecord } from "../../database/named-records.ts";
import { updateRow } from "../../database/queries.ts";
import { markRestoredWithoutSource } from "../../database/restored-deployments.ts";
import { skipRestoredOccurrences } from "../../database/schedules/scheduled-runs.ts";
import { PROJECT_DELETION_DELAY_MS } from "../../operations/deletions.ts";
import { isNewlyRestored, RESTORED_MARKER } from "../backup-error.ts";
import type { PlatformDeps } from "../platform-dependencies.ts";

/** Deletions due within this time after startup are postponed, because users would have no time to undo them. */
const NOTICE_MS = 3_600_000;
/** The equivalent of `RESTORED_MARKER` for replicas. */
const RESTORED_RECORD = "backup/restored";

type RestoreDeps = Pick<PlatformDeps, "dataDirectory" | "database" | "clock">;

export async function finishRestore(parts: RestoreDeps, notify: (message: string) => void): Promise<void> {
  const isRestored =
    isNewlyRestored(parts.dataDirectory) || (await getRecord(parts.database.read, RESTORED_RECORD)) === true;
  if (!isRestored) return;
  const now = parts.clock.now();
  const postponed = await parts.database.change(async (change) => {
    await deleteRecord(change, RESTORED_RECORD);
    await stopReplaced(change, now);
    await skipRestoredOccurrences(change, now);
    await markGitHeadsRestored(change);
    await markRestoredWithoutSource(change);
    return postponeDeletions(change, now);
  });
  for (const project of postponed)
    notify(
      `The deletion of ${project} was postponed by three days. To keep the project, run: restore ${project}`,
    );
  await rm(join(parts.dataDirectory, RESTORED_MARKER), { force: true });
}

/** Lets the first leader finish a restore whose directory moves to replicas before its first start. */
export async function copyRestoredMarker(directory: string, change: DbTransaction): Promise<void> {
  if (isNewlyRestored(directory)) await putRecord(change, RESTORED_RECORD, true);
}

/**
 * Stops replaced versions, which were running only to finish requests. If one of them started before the live version, it
 * would take the live version's files.
 */
async function stopReplaced(change: DbTransaction, now: number): Promise<void> {
  const rows = await change
    .selectFrom("deployment")
    .select(["id", "environmentId"])
    .where("status", "=", "ready")
    .execute();
  for (const { id, environmentId } of rows) await stopIfUnrouted(change, environmentId, id, now);
}

/**
 * Postpones imminent deletions, because the backup may have been restored to recover these very projects. Returns the
 * project names.
 */
async function postponeDeletions(change: DbTransaction, at: number): Promise<readonly string[]> {
  const rows = await change
    .selectFrom("deletion")
    .select(["id", "projectName"])
    .where("state", "=", "scheduled")
    .where("dueAt", "<", at + NOTICE_MS)
    .execute();
  const dueAt = at + PROJECT_DELETION_DELAY_MS;
  for (const { id, projectName: target } of rows) {
    await updateRow(change, "deletion", id, { dueAt });
    await recordAudit(change, { at, actor: "restore", action: "postpone", target, detail: { dueAt } });
  }
  return rows.map(({ projectName }) => projectName);
}
