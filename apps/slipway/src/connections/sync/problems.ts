/** Turns the failures of a sync into the problems that users see. */

import { addProjectEvent } from "../../database/event-log.ts";
import { readGitLink, readGitProblem, setGitProblem } from "../../database/git-connections.ts";
import { errorSummary } from "../../model/error-messages.ts";
import type { GitLink, GitProblemOrigin } from "../../model/git-connection.ts";
import type { GitHead, GitHeadProblem } from "../../model/git-head.ts";
import { GitHostError } from "../../model/interfaces/git-host.ts";
import { UnsupportedGitError } from "../../sources/git-version.ts";
import { GitFetchError } from "../../sources/remote-git.ts";
import type { SyncDeps } from "./dependencies.ts";
import type { LinkedProject } from "./plan.ts";
import { readLinkedProjects } from "./records.ts";

/** A removal retries its own steps, and is requested again if it fails. Its failures therefore show only in its duration. */
const REMOVAL_MINUTES_MAX = 5;
const MINUTE_MS = 60_000;

export interface ReadProblems {
  /** The reason why the provider's heads could not be read. */
  readonly problem?: GitHeadProblem | undefined;
  /** Absent if the provider was not asked. */
  readonly missingBranches?: readonly string[];
  /** Read only if a branch is missing. */
  readonly defaultBranch?: string | undefined;
}

/** A problem that a sync finds in a successful response of the provider. */
export class SyncProblemError extends Error {
  override readonly name = "SyncProblemError";
  readonly kind: GitHeadProblem["kind"];

  constructor(kind: GitHeadProblem["kind"], message: string) {
    super(message);
    this.kind = kind;
  }
}

export function toProblem(error: unknown): GitHeadProblem {
  if (error instanceof SyncProblemError) return { kind: error.kind, message: error.message };
  if (error instanceof UnsupportedGitError) return { kind: "git_unsupported", message: error.message };
  if (!(error instanceof GitHostError))
    return {
      kind: error instanceof GitFetchError ? "fetch_failed" : "internal",
      message: errorSummary(error),
    };
  const { kind, message, retryAt } = error;
  return { kind, message, ...(retryAt !== undefined && { retryAt }) };
}

/** Starts a transaction only for a problem that has changed. */
export async function reportProblems(
  deps: SyncDeps,
  connection: string,
  production: ReadProblems,
  previews: ReadProblems,
): Promise<void> {
  const { database, clock } = deps;
  const report = async (origin: GitProblemOrigin, problem: GitHeadProblem | undefined): Promise<void> => {
    const before = await readGitProblem(database.read, connection, origin);
    if (before?.message === problem?.message && before?.retryAt === problem?.retryAt) return;
    await database.change((change) => setGitProblem(change, connection, origin, problem, clock.now()));
  };
  await report("sync", production.problem ?? previews.problem);
  const isComplete = production.problem === undefined && production.missingBranches !== undefined;
  for (const project of await readLinkedProjects(deps, connection)) {
    const { link } = project;
    const origin = `project/${link.projectId}` as const;
    if (production.missingBranches?.includes(link.branch) === true)
      await reportMissingBranch(deps, link, production.defaultBranch);
    // An outage does not show that the branch is back. Clearing the problem would repeat its alert afterward.
    else if (
      isComplete ||
      (await readGitProblem(database.read, connection, origin))?.kind !== "branch_missing"
    )
      await report(origin, projectProblem(project, clock.now()));
  }
}

/** The event causes an alert. It is repeated only if the default branch changes, because the alert's command names that branch. */
async function reportMissingBranch(
  { database, clock }: SyncDeps,
  { connection, projectId, branch }: GitLink,
  defaultBranch: string | undefined,
): Promise<void> {
  const origin = `project/${projectId}` as const;
  const suggestion = defaultBranch === undefined ? "" : ` Its default branch is "${defaultBranch}".`;
  const message = `The repository has no branch "${branch}".${suggestion}`;
  if ((await readGitProblem(database.read, connection, origin))?.message === message) return;
  await database.change(async (change) => {
    const link = await readGitLink(change, projectId);
    if (link?.connection !== connection || link.branch !== branch) return;
    const at = clock.now();
    const problem = {
      kind: "branch_missing",
      message,
      ...(defaultBranch !== undefined && { defaultBranch }),
    } as const;
    await setGitProblem(change, connection, origin, problem, at);
    const detail = { state: "branch_missing", branch, defaultBranch };
    await addProjectEvent(change, { at, projectId, kind: "git", detail });
  });
}

/** Returns production's problem, or else that of the first pull request that has one. */
function projectProblem(project: LinkedProject, now: number): GitHeadProblem | undefined {
  const { heads } = project;
  for (const head of heads.toSorted((a, b) => (a.pullRequest?.number ?? 0) - (b.pullRequest?.number ?? 0))) {
    const problem = headProblem(project, head, now);
    if (problem !== undefined) return { ...problem, message: `${head.environment}: ${problem.message}` };
  }
  return undefined;
}

function headProblem(
  { link, environments }: LinkedProject,
  head: GitHead,
  now: number,
): GitHeadProblem | undefined {
  const { pullRequest, environmentId, retry, problem, removalRequestedAt = now } = head;
  const isOverdue = now - removalRequestedAt > REMOVAL_MINUTES_MAX * MINUTE_MS;
  if (isOverdue && environments.some(({ id }) => id === environmentId)) {
    const message = `The pull request was closed more than ${REMOVAL_MINUTES_MAX} minutes ago, but its preview could not be deleted yet.`;
    return { kind: "removal_failed", message };
  }
  // With previews off, only removals are still attempted.
  if (pullRequest !== undefined && link.previews === "off") return retry?.isRemoval && retry.problem;
  return retry?.problem ?? problem;
}
