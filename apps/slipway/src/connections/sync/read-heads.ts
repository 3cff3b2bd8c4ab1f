/** Reads the provider's heads and plans the work. A provider's failure is a result, because the next poll is the retry. */

import { readGitConnection, readGitProblem } from "../../database/git-connections.ts";
import type { GitHost } from "../../model/interfaces/git-host.ts";
import type { SyncDeps } from "./dependencies.ts";
import { planPreviews, planProduction, type LinkedProject, type SyncTask } from "./plan.ts";
import { SyncProblemError, toProblem, type ReadProblems } from "./problems.ts";
import { readLinkedProjects } from "./records.ts";

/** A sync starts preview tasks only within these limits, so that the next push to production does not wait for a backlog. */
const PREVIEW_TASKS_MAX = 20;
const PREVIEW_MS_MAX = 20_000;

export interface Batch extends ReadProblems {
  readonly tasks: readonly SyncTask[];
  /** The time after which no task starts, in epoch milliseconds. */
  readonly deadline?: number;
  /** True if tasks that have never been attempted did not fit. */
  readonly hasMore?: boolean;
}

export function readBranches(deps: SyncDeps, connection: string, signal: AbortSignal): Promise<Batch> {
  return readBatch(deps, connection, signal, async (host, projects) => {
    const tasks: SyncTask[] = [];
    const missingBranches: string[] = [];
    let problem: Batch["problem"];
    let defaultBranch: string | undefined;
    for (const [branch, followers] of Map.groupBy(projects, ({ link }) => link.branch)) {
      try {
        const commit = await host.branchHead(branch, signal);
        if (commit === undefined) {
          defaultBranch ??= await readDefaultBranch(deps, connection, host, signal);
          missingBranches.push(branch);
        } else tasks.push(...followers.flatMap((project) => planProduction(project, commit)));
      } catch (error) {
        signal.throwIfAborted();
        problem ??= toProblem(error);
      }
    }
    return { tasks, missingBranches, defaultBranch, problem };
  });
}

/** The result is only suggested to the user, because a renamed branch cannot be told from a deleted one. */
async function readDefaultBranch(
  deps: SyncDeps,
  connection: string,
  host: GitHost,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { defaultBranch } = await requireSameRepository(deps, connection, host, signal);
  return (await host.branchHead(defaultBranch, signal)) === undefined ? undefined : defaultBranch;
}

export function readPullRequests(deps: SyncDeps, connection: string, signal: AbortSignal): Promise<Batch> {
  return readBatch(deps, connection, signal, async (host, projects) => {
    // A project that has turned previews off still has its remaining ones deleted.
    const isNeeded = projects.some(
      ({ link, heads, environments }) =>
        link.previews !== "off" ||
        heads.some(
          (head) =>
            head.pullRequest !== undefined && environments.some(({ id }) => id === head.environmentId),
        ),
    );
    const tasks = planPreviews(
      projects,
      isNeeded ? await host.openPullRequests(signal) : [],
      deps.clock.now(),
    );
    return {
      tasks: tasks.slice(0, PREVIEW_TASKS_MAX),
      deadline: deps.clock.now() + PREVIEW_MS_MAX,
      hasMore: tasks.slice(PREVIEW_TASKS_MAX).some(({ stored }) => stored?.retry === undefined),
    };
  });
}

async function readBatch(
  deps: SyncDeps,
  connection: string,
  signal: AbortSignal,
  read: (host: GitHost, projects: readonly LinkedProject[]) => Promise<Batch>,
): Promise<Batch> {
  const problem = await readGitProblem(deps.database.read, connection, "sync");
  if (deps.isAutomationPaused === true || (problem?.retryAt ?? 0) > deps.clock.now())
    return { tasks: [], problem };
  try {
    const host = await deps.hosts.get(connection);
    if (host === undefined) return { tasks: [] };
    const batch = await read(host, await readLinkedProjects(deps, connection));
    if (batch.tasks.length > 0) await requireSameRepository(deps, connection, host, signal);
    return batch;
  } catch (error) {
    signal.throwIfAborted();
    return { tasks: [], problem: toProblem(error) };
  }
}

/** After a repository has been renamed or deleted, another owner can take its URL. */
export async function requireSameRepository(
  { database }: SyncDeps,
  connection: string,
  host: GitHost,
  signal: AbortSignal,
): ReturnType<GitHost["repository"]> {
  const expected = (await readGitConnection(database.read, connection))?.repositoryId;
  const repository = await host.repository(signal);
  if (expected !== undefined && expected !== repository.id)
    throw new SyncProblemError(
      "repository_replaced",
      "The URL now belongs to another repository than the one that was connected.",
    );
  return repository;
}
