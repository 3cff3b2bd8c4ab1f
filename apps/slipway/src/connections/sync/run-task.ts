/** Carries out one task. A failure is recorded for that head alone, and a later sync plans the task again. */

import { deleteGitHead } from "../../database/git-heads.ts";
import { gitActor } from "../../model/git-head.ts";
import type { GitHost } from "../../model/interfaces/git-host.ts";
import type { SyncDeps } from "./dependencies.ts";
import type { CloseTask, SyncTask, UpdateTask } from "./plan.ts";
import { SyncProblemError, toProblem } from "./problems.ts";
import { hasEnvironment, isCurrent, OutdatedTaskError, saveIfCurrent } from "./records.ts";
import { updateHead } from "./update-head.ts";

/** A failed preview waits this many times as long as its attempt took, so that timeouts rarely delay production. */
const RETRY_DELAY_FACTOR = 10;

/** Returns false if the deadline has passed, and the task was not attempted. */
export async function runTask(
  deps: SyncDeps,
  task: SyncTask,
  deadline: number | undefined,
  signal: AbortSignal,
): Promise<boolean> {
  const { database, clock, hosts } = deps;
  const startedAt = clock.now();
  if (deps.isAutomationPaused === true || !(await isCurrent(database.read, task))) return true;
  if (deadline !== undefined && startedAt > deadline) return false;
  try {
    const host = await hosts.get(task.link.connection);
    if (host !== undefined) await dispatch(deps, host, task, signal);
  } catch (error) {
    signal.throwIfAborted();
    const retry =
      error instanceof OutdatedTaskError
        ? { at: clock.now() }
        : { at: clock.now() + RETRY_DELAY_FACTOR * (clock.now() - startedAt), problem: toProblem(error) };
    await saveIfCurrent(deps, task, {
      ...task.head,
      retry: { ...retry, ...(task.kind === "close" && { isRemoval: true }) },
    });
  }
  // The heads of a pull request decide where the links between its previews lead.
  if (task.head.pullRequest !== undefined) await deps.desired.apply();
  return true;
}

async function dispatch(
  deps: SyncDeps,
  host: GitHost,
  task: SyncTask,
  signal: AbortSignal,
): Promise<unknown> {
  switch (task.kind) {
    case "update":
      await confirmHead(deps, host, task, signal);
      return updateHead(deps, host, task, signal);
    case "close":
      return closePreview(deps, host, task, signal);
    case "save":
      return saveIfCurrent(deps, task, task.head);
    case "forget":
      return forget(deps, task);
  }
}

/**
 * A stale response or a replayed reading looks like a force-push to an earlier commit. Only the repository can tell them apart.
 * The check also proves that a pull request's commit was pushed to a branch of this repository.
 */
async function confirmHead(
  { commits }: SyncDeps,
  host: GitHost,
  task: UpdateTask,
  signal: AbortSignal,
): Promise<void> {
  const { link, branch, commit, pull } = task;
  if ((await commits.branchHead(link.connection, branch)) !== commit) throw new OutdatedTaskError();
  if (pull !== undefined && (await host.pullRequestState(pull.number, signal)) !== "open")
    throw new OutdatedTaskError();
}

/**
 * Crash argument: the record loses its commits before the removal starts, so a reopened pull request is always deployed again. It
 * keeps the preview's ID until the preview is gone, so an interrupted removal is requested again.
 */
async function closePreview(
  deps: SyncDeps,
  host: GitHost,
  task: CloseTask,
  signal: AbortSignal,
): Promise<void> {
  const { head, link, number } = task;
  const preview = (await hasEnvironment(deps.database.read, head)) ? head.environmentId : undefined;
  // The repository's pull requests may be disabled, so the provider is not asked.
  if (preview === undefined && link.previews === "off") return forget(deps, task);
  const state = await host.pullRequestState(number, signal);
  if (state === "open") throw new OutdatedTaskError();
  if (preview === undefined) return forget(deps, task);
  if (state === "missing")
    throw new SyncProblemError(
      "pull_request_missing",
      "The pull request no longer exists, so its preview is kept.",
    );
  const { operations } = await deps.started();
  const removalRequestedAt = head.removalRequestedAt ?? deps.clock.now();
  const closed = {
    ...head,
    handled: undefined,
    requested: undefined,
    problem: undefined,
    removalRequestedAt,
  };
  if (await saveIfCurrent(deps, task, closed))
    await operations.environments.removePreview(preview, gitActor(head), {
      reason: `Pull request #${number} was closed.`,
    });
}

function forget({ database }: SyncDeps, task: SyncTask): Promise<void> {
  return database.change(async (change) => {
    if (await isCurrent(change, task)) await deleteGitHead(change, task.head);
  });
}
