/** Adjusts the data at the first start after a restore. This finishes before the engine opens, and is idempotent. */

import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";

import { stopIfUnrouted } from "../../database/activate-deployment.ts";
import { recordAudit } from "../../database/audit.ts";
import type { DbTransaction } from "../../database/database.ts";
import { updateRow } from "../../database/queries.ts";
import { PROJECT_DELETION_DELAY_MS } from "../../operations/deletions.ts";
import { RESTORED_MARKER } from "../backup-error.ts";
import type { PlatformDeps } from "../platform-dependencies.ts";

/** Deletions due within this time after startup are postponed, because users would have no time to undo them. */
const NOTICE_MS = 3_600_000;

type RestoreDeps = Pick<PlatformDeps, "dataDirectory" | "database" | "clock">;

export async function finishRestore(parts: RestoreDeps, notify: (message: string) => void): Promise<void> {
  const mark = join(parts.dataDirectory, RESTORED_MARKER);
  if (!existsSync(mark)) return;
  const now = parts.clock.now();
  const postponed = await parts.database.change(async (change) => {
    await stopReplaced(change, now);
    return postponeDeletions(change, now);
  });
  for (const project of postponed)
    notify(
      `The deletion of ${project} was postponed by three days. To keep the project, run: restore ${project}`,
    );
  await rm(mark);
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
