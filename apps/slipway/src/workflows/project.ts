import { object, type ObjectContext } from "@holdfast/sdk/v1";

import { recordAudit } from "../database/audit.ts";
import { dropProjectCommitStatuses } from "../database/commit-statuses.ts";
import type { DbReader, DbTransaction } from "../database/database.ts";
import { dispatchEnvironmentEvent } from "../database/environment-state.ts";
import { addProjectEvent } from "../database/event-log.ts";
import { deleteGitLink } from "../database/git-connections.ts";
import { deleteGitHeads } from "../database/git-heads.ts";
import { deleteGitPause } from "../database/git-pauses.ts";
import { releaseUnusedLinkPorts, retireProductionPort } from "../database/link-ports.ts";
import { deleteCacheUsers } from "../database/preview-cache-users.ts";
import { deleteProjectSettings } from "../database/project-settings.ts";
import { deletePushFolder } from "../database/push-folders.ts";
import { deploymentsWithEnvironment, updateRow, insertRow } from "../database/queries.ts";
import { projectRevisionDigest, readEnvironmentRevisionDigests } from "../database/revision-digests.ts";
import { moveDeployStatus } from "../database/status-transition.ts";
import { MUST_RUN_STATUSES, DEPLOYING_STATUSES } from "../model/deployment-status.ts";
import { type WorkflowDeps, noCancelHandler } from "./dependencies.ts";
import { activateEnvironmentHandlerRef, purgeProjectHandlerRef } from "./handler-references.ts";
import { purgePreviewDeployment } from "./remove-preview.ts";

/**
 * How early a purge call can arrive and still be carried out, in milliseconds on the machine's clock. If the call arrives
 * earlier than this, the deletion has been postponed.
 */
const EARLY_MS = 60_000;

export interface ProjectDeletionRequest {
  /** The deletion's id, chosen by the caller. Requests with the same id refer to the same deletion. */
  readonly id: string;
  /** When the project is purged, in epoch milliseconds. It can be restored until then. */
  readonly dueAt: number;
  readonly actor: string;
  readonly reason?: string;
  /** If set, nothing is deleted unless the project still has this revision. */
  readonly ifRevision?: string;
}

export type ProjectDeletionOutcome =
  | { readonly kind: "scheduled"; readonly id: string; readonly dueAt: number }
  /** A deletion was already scheduled, so the request had no effect. */
  | { readonly kind: "unchanged"; readonly id: string; readonly dueAt: number }
  /** The project no longer has the request's revision. */
  | { readonly kind: "outdated" };

/**
 * Defines the virtual object that deletes and restores a project. Its handlers run one at a time, so if a restore races with
 * the purge, the first one wins.
 */
export function defineProjectObject(deps: WorkflowDeps) {
  const { database, desired, clock } = deps;
  return object("project", {
    /** Takes the project offline and schedules its deletion. */
    delete: noCancelHandler(async (ctx, request: ProjectDeletionRequest): Promise<ProjectDeletionOutcome> => {
      const outcome = await ctx.run("schedule", async () => {
        const scheduled = await database.change((change) => schedule(deps, change, ctx.key, request));
        await desired.apply();
        return scheduled;
      });
      if (outcome.kind !== "scheduled") return outcome;
      const delay = `${Math.max(0, outcome.dueAt - (await ctx.date.now()))}ms` as const;
      const purge = await ctx.send(purgeProjectHandlerRef, ctx.key, outcome.id, { delay, id: outcome.id });
      await ctx.run("note the call", () =>
        database.change((change) =>
          updateRow(change, "deletion", outcome.id, { invocationId: purge.invocationId }),
        ),
      );
      return outcome;
    }),

    /** Cancels the scheduled deletion. Returns false if there is none, or if it is too late. */
    restore: noCancelHandler(async (ctx, actor: string): Promise<boolean> => {
      const restored = await ctx.run("restore", async () => {
        const found = await database.change((change) => restore(change, ctx, actor, clock.now()));
        await desired.apply();
        return found;
      });
      if (restored === null) return false;
      if (restored.call !== null) ctx.cancel(restored.call);
      for (const { environment, live } of restored.stopped) {
        const id = `restore:${restored.id}:${live}`;
        const request = { id, kind: "wake", deployment: live, actor } as const;
        await ctx.send(activateEnvironmentHandlerRef, environment, request, { id });
      }
      return true;
    }),

    /** Deletes everything that belongs to the project. Each step is idempotent, and the rows are deleted last. */
    purge: noCancelHandler(async (ctx, deletion: string): Promise<void> => {
      const deployments = await ctx.run("begin", () =>
        database.change((change) => beginPurge(change, ctx.key, deletion, clock.now())),
      );
      if (deployments === null) return;
      for (const deployment of deployments) {
        await ctx.run(`delete ${deployment}`, () => purgePreviewDeployment(deps, deployment));
      }
      await ctx.run("delete files", () => deleteFiles(deps, ctx.key));
      await ctx.run("delete rows", async () => {
        await database.change((change) => deleteRows(change, ctx.key, deletion));
        await desired.apply();
      });
    }),
  });
}

async function schedule(
  { clock, isAutomationPaused }: WorkflowDeps,
  change: DbTransaction,
  projectId: string,
  { id, dueAt, actor, reason, ifRevision }: ProjectDeletionRequest,
): Promise<ProjectDeletionOutcome> {
  const at = clock.now();
  const project = await change
    .selectFrom("project")
    .leftJoin("deletion", "deletion.id", "project.deletionId")
    .select(["project.name", "deletion.id as deletionId", "deletion.dueAt"])
    .where("project.id", "=", projectId)
    .executeTakeFirstOrThrow();
  if (project.deletionId !== null) {
    // If the ids match, an earlier execution of this step scheduled the deletion.
    const kind = project.deletionId === id ? "scheduled" : "unchanged";
    return { kind, id: project.deletionId, dueAt: project.dueAt ?? dueAt };
  }
  if (
    ifRevision !== undefined &&
    ifRevision !== projectRevisionDigest(await readEnvironmentRevisionDigests(change, "projectId", projectId))
  )
    return { kind: "outdated" };
  await insertRow(change, "deletion", {
    id,
    projectId,
    projectName: project.name,
    state: "scheduled",
    dueAt,
    actor,
    reason: reason ?? null,
    createdAt: at,
  });
  await updateRow(change, "project", projectId, { deletionId: id });
  await bumpRouteVersions(change, projectId);
  await stopAll(change, projectId, at);
  // A paused server may be a copy, whose cancelled deployments must not overwrite the statuses that the original posts.
  if (isAutomationPaused === true) await dropProjectCommitStatuses(change, project.name);
  await addProjectEvent(change, {
    at,
    projectId,
    kind: "deletion",
    detail: { state: "scheduled", dueAt, actor },
  });
  const detail = { dueAt, ...(reason === undefined ? {} : { reason }) };
  await recordAudit(change, { at, actor, action: "delete", target: project.name, detail });
  return { kind: "scheduled", id, dueAt };
}

/** Increments the route versions, because the project's host names now serve a different page. */
async function bumpRouteVersions(change: DbTransaction, projectId: string): Promise<void> {
  await change
    .updateTable("environment")
    .set((row) => ({ routeVersion: row("routeVersion", "+", 1) }))
    .where("projectId", "=", projectId)
    .execute();
}

async function stopAll(change: DbTransaction, projectId: string, at: number): Promise<void> {
  for (const id of await environmentIds(change, projectId))
    await dispatchEnvironmentEvent(change, id, "cancelRequests", undefined, at);
  const running = await deploymentsWithEnvironment(change)
    .select(["deployment.id", "deployment.status", "deployment.liveAt"])
    .where("environment.projectId", "=", projectId)
    .where("deployment.status", "in", [...new Set([...DEPLOYING_STATUSES, ...MUST_RUN_STATUSES])])
    .execute();
  const failure = { code: "project_deleted", message: "The project is scheduled for deletion." } as const;
  for (const { id: deployment, status, liveAt } of running) {
    const wasReady = status === "ready" || liveAt !== null;
    await moveDeployStatus(
      change,
      wasReady
        ? { deployment, from: [status], to: "stopped", at }
        : { deployment, from: DEPLOYING_STATUSES, to: "cancelled", at, failure },
    );
  }
}

/** Cancels a project's scheduled deletion. Returns null if there is nothing to restore. */
async function restore(
  change: DbTransaction,
  { key: projectId, invocationId }: Pick<ObjectContext, "key" | "invocationId">,
  actor: string,
  at: number,
) {
  const deletion = await change
    .selectFrom("deletion")
    .innerJoin("project", "project.id", "deletion.projectId")
    .select(["deletion.id", "deletion.state", "deletion.invocationId as call", "project.name"])
    .where("project.id", "=", projectId)
    .where((row) =>
      row.or([row("deletion.state", "=", "scheduled"), row("deletion.invocationId", "=", invocationId)]),
    )
    .executeTakeFirst();
  if (deletion === undefined) return null;
  // An earlier execution of this step may have committed. The purge call then remains, and does nothing when it is due.
  const isRepeated = deletion.state === "restored";
  if (!isRepeated) {
    await updateRow(change, "deletion", deletion.id, { state: "restored", invocationId });
    await updateRow(change, "project", projectId, { deletionId: null });
    await bumpRouteVersions(change, projectId);
    await addProjectEvent(change, { at, projectId, kind: "deletion", detail: { state: "restored", actor } });
    await recordAudit(change, { at, actor, action: "restore", target: deletion.name });
  }
  const environments = await change
    .selectFrom("environment")
    .select(["id as environment", "liveId"])
    .where("projectId", "=", projectId)
    .where("isStopped", "=", 0)
    .execute();
  const stopped = environments.flatMap(({ environment, liveId }) =>
    liveId === null ? [] : [{ environment, live: liveId }],
  );
  return { id: deletion.id, call: isRepeated ? null : deletion.call, stopped };
}

/**
 * Starts the purge and returns the deployments to delete. Returns null if the project was restored, if another call has
 * deleted it, or if the deletion was postponed. For a postponed deletion, `MaintenanceLoop` calls `purge` again at the new due time.
 */
async function beginPurge(
  change: DbTransaction,
  projectId: string,
  deletion: string,
  now: number,
): Promise<readonly string[] | null> {
  const row = await change.selectFrom("deletion").selectAll().where("id", "=", deletion).executeTakeFirst();
  if (row?.state !== "scheduled" && row?.state !== "purging") return null;
  if (row.state === "scheduled" && row.dueAt > now + EARLY_MS) return null;
  await updateRow(change, "deletion", deletion, { state: "purging" });
  const deployments = await deploymentsWithEnvironment(change)
    .select("deployment.id")
    .where("environment.projectId", "=", projectId)
    .execute();
  return deployments.map(({ id }) => id);
}

async function deleteFiles({ database, workspace }: WorkflowDeps, projectId: string): Promise<void> {
  for (const id of await environmentIds(database.read, projectId)) await workspace.removeFiles(id);
}

async function deleteRows(change: DbTransaction, projectId: string, deletion: string): Promise<void> {
  await deleteGitLink(change, projectId);
  await retireProductionPort(change, projectId);
  const ids = await environmentIds(change, projectId);
  if (ids.length > 0) {
    const deployments = change.selectFrom("deployment").select("id").where("environmentId", "in", ids);
    await change.deleteFrom("step").where("deploymentId", "in", deployments).execute();
    for (const table of ["activation", "variable", "previewVariable", "domain", "deployment"] as const)
      await change.deleteFrom(table).where("environmentId", "in", ids).execute();
    await change.deleteFrom("environment").where("id", "in", ids).execute();
  }
  await change.deleteFrom("storedTag").where("projectId", "=", projectId).execute();
  await change.deleteFrom("event").where("projectId", "=", projectId).execute();
  await releaseUnusedLinkPorts(change);
  await deleteProjectSettings(change, projectId);
  await deleteCacheUsers(change, projectId);
  await deleteGitHeads(change, projectId);
  await deleteGitPause(change, projectId);
  await deletePushFolder(change, projectId);
  await change.deleteFrom("project").where("id", "=", projectId).execute();
  await updateRow(change, "deletion", deletion, { state: "done" });
}

async function environmentIds(reader: DbReader, projectId: string): Promise<readonly string[]> {
  const rows = await reader
    .selectFrom("environment")
    .select("id")
    .where("projectId", "=", projectId)
    .execute();
  return rows.map(({ id }) => id);
}
