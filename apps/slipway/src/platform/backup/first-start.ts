/** The first start after a restore. It is over before the engine opens, and doing it again does no harm. */

import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";

import { stopUnvisited } from "../../database/activate.ts";
import { recordDeed } from "../../database/audit.ts";
import type { Change, Database } from "../../database/database.ts";
import type { Clock } from "../../model/interfaces/clock.ts";
import { DELETION_DELAY_MS } from "../../operations/deletions.ts";
import { RESTORED } from "./marks.ts";

/** A deletion that is due sooner than this after the start leaves nobody the time to take it back, ms. */
const NOTICE_MS = 3_600_000;

interface Parts {
  readonly dataDirectory: string;
  readonly database: Database;
  readonly clock: Clock;
}

export async function settleRestored(parts: Parts, tell: (message: string) => void): Promise<void> {
  const mark = join(parts.dataDirectory, RESTORED);
  if (!existsSync(mark)) return;
  const now = parts.clock.now();
  const postponed = await parts.database.change(async (change) => {
    await stopReplaced(change, now);
    return postponeDeletions(change, now);
  });
  for (const project of postponed)
    tell(
      `${project} was due to be deleted, and has three more days. This brings it back: restore ${project}`,
    );
  await rm(mark);
}

/** They ran for requests that are over. One that started before the live version would get its files. */
async function stopReplaced(change: Change, now: number): Promise<void> {
  const rows = await change
    .selectFrom("deployment")
    .select(["id", "environmentId"])
    .where("status", "=", "ready")
    .execute();
  for (const { id, environmentId } of rows) await stopUnvisited(change, environmentId, id, now);
}

/** Somebody may have restored the backup for the sake of just these projects. Returns their names. */
async function postponeDeletions(change: Change, at: number): Promise<readonly string[]> {
  const rows = await change
    .selectFrom("deletion")
    .select(["id", "projectName"])
    .where("state", "=", "scheduled")
    .where("dueAt", "<", at + NOTICE_MS)
    .execute();
  const dueAt = at + DELETION_DELAY_MS;
  for (const { id, projectName: target } of rows) {
    await change.updateTable("deletion").set({ dueAt }).where("id", "=", id).execute();
    await recordDeed(change, { at, actor: "restore", action: "postpone", target, detail: { dueAt } });
  }
  return rows.map(({ projectName }) => projectName);
}
