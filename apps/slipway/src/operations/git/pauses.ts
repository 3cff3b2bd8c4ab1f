/**
 * Pauses and resumes a project's automatic deployments.
 *
 * The transaction that creates an automatic deployment checks the pause, so no commit is accepted once the pause has committed.
 * Resuming only deletes the record. Every later sync then plans the held commit, so a crash after the deletion loses nothing.
 */

import { recordAudit } from "../../database/audit.ts";
import type { DbReader, DbTransaction } from "../../database/database.ts";
import { addProjectEvent } from "../../database/event-log.ts";
import { readGitLink } from "../../database/git-connections.ts";
import { readGitHead } from "../../database/git-heads.ts";
import { deleteGitPause, readGitPause, saveGitPause } from "../../database/git-pauses.ts";
import { deploymentsOf, findDbRow, requireRowById } from "../../database/queries.ts";
import { DEPLOYING_STATUSES } from "../../model/deployment-status.ts";
import { PRODUCTION } from "../../model/environment-names.ts";
import type {
  AutomaticDeploymentState,
  GitPause,
  GitPauseResult,
  GitResumeResult,
} from "../../model/git-pause.ts";
import { RefusedError, type OperationDeps } from "../dependencies.ts";
import { acceptOnce } from "../idempotent-request.ts";

/** The first data format that release 0.6.0, which ignores pauses, cannot lead. */
const PAUSE_DATA_FORMAT = 11;

type PauseRequest = Omit<GitPause, "at">;

/** Each method takes the ID of the project's production environment. */
export class GitPauseOperations {
  readonly #deps: OperationDeps;

  constructor(deps: OperationDeps) {
    this.#deps = deps;
  }

  async pause(environmentId: string, request: PauseRequest): Promise<GitPauseResult> {
    const { database, clock } = this.#deps;
    await requirePauseSupport(this.#deps);
    return acceptOnce(database, async (change) => {
      const result = await pauseAutomaticDeployments(change, environmentId, request, clock.now());
      const rows = await deploymentsOf(change, environmentId)
        .select("id")
        .where("status", "in", DEPLOYING_STATUSES)
        .where("liveAt", "is", null)
        .orderBy("number")
        .execute();
      return { ...result, inFlight: rows.map(({ id }) => id) };
    });
  }

  async resume(environmentId: string, actor: string): Promise<GitResumeResult> {
    const { database, clock, gitPolling } = this.#deps;
    const { connection, ...result } = await acceptOnce(database, async (change) => {
      const { projectId, target, link } = await readConnectedProject(change, environmentId);
      const wasPaused = (await readGitPause(change, projectId)) !== undefined;
      if (!wasPaused) return { connection: link.connection, wasPaused };
      const at = clock.now();
      await deleteGitPause(change, projectId);
      await addProjectEvent(change, { at, projectId, kind: "git", detail: { state: "resumed", actor } });
      await recordAudit(change, { at, actor, action: "git resume", target });
      const handled = (await readGitHead(change, { projectId, environment: PRODUCTION }))?.handled;
      const held = handled?.blockedBy === "pause" && { heldCommit: handled.commit };
      return { connection: link.connection, wasPaused, ...held };
    });
    await gitPolling?.refresh(connection);
    return result;
  }
}

/** Rejects a pause while a replica that would ignore it can become the leader. Call this outside a transaction. */
export async function requirePauseSupport({ engine: { cluster } }: OperationDeps): Promise<void> {
  if (cluster === undefined) return;
  // The leader can see the switch to a format before the shared log has it.
  if (cluster.format >= PAUSE_DATA_FORMAT) return cluster.confirmLeadership();
  const reason = cluster.pendingUpgrade?.reason ?? "the replicas still write an older format";
  throw new RefusedError(
    "upgrade_unfinished",
    `Nothing was changed, because an older replica would ignore the pause. It needs the upgrade to data format ${PAUSE_DATA_FORMAT}, which is pending: ${reason}.`,
    "Once every replica is upgraded, an administrator can run: slipway finish-upgrade\nUntil then, only disconnecting the repository stops its deployments.",
  );
}

/** Call `requirePauseSupport` before the transaction. */
export async function pauseAutomaticDeployments(
  change: DbTransaction,
  environmentId: string,
  { actor, reason }: PauseRequest,
  at: number,
): Promise<Omit<GitPauseResult, "inFlight">> {
  const { projectId, target } = await readConnectedProject(change, environmentId);
  const earlier = await readGitPause(change, projectId);
  if (earlier !== undefined) return { pause: earlier, wasPaused: true };
  const detail = reason === undefined ? {} : { reason };
  const pause = { actor, at, ...detail };
  await saveGitPause(change, projectId, pause);
  await addProjectEvent(change, { at, projectId, kind: "git", detail: { state: "paused", actor } });
  await recordAudit(change, { at, actor, action: "git pause", target, detail });
  return { pause, wasPaused: false };
}

/** Returns an empty object unless the environment is the production of a connected project. */
export async function readAutomaticDeployments(
  read: DbReader,
  environmentId: string,
): Promise<{ readonly automaticDeployments?: AutomaticDeploymentState }> {
  const row = await findDbRow(read, "environment", environmentId, ["projectId", "name"]);
  if (row?.name !== PRODUCTION || (await readGitLink(read, row.projectId)) === undefined) return {};
  return {
    automaticDeployments: (await readGitPause(read, row.projectId)) === undefined ? "active" : "paused",
  };
}

async function readConnectedProject(read: DbReader, environmentId: string) {
  const { projectId, name } = await requireRowById(read, "environment", environmentId, ["projectId", "name"]);
  if (name !== PRODUCTION)
    throw new RefusedError("invalid", "Only deployments to production can be paused. Nothing was changed.");
  const { name: target } = await requireRowById(read, "project", projectId, ["name"]);
  const link = await readGitLink(read, projectId);
  if (link !== undefined) return { projectId, target, link };
  throw new RefusedError(
    "conflict",
    `${target} is not connected to a repository, so it has no automatic deployments. Nothing was changed.`,
  );
}
