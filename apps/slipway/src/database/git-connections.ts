/** Stores the connections to Git hosts, their links to projects, and their problems. A connection has at least one link. */

import type { GitConnection, GitLink, GitProblem, GitProblemOrigin } from "../model/git-connection.ts";
import { renewCommitStatusQueue } from "./commit-statuses.ts";
import type { DbReader, DbTransaction } from "./database.ts";
import { addProjectEvent } from "./event-log.ts";
import { deleteRecord, getRecord, listRecords, putRecord } from "./named-records.ts";

const CONNECTIONS = "git-connection/";
const LINKS = "git-link/";
const PROBLEMS = "git-problem/";
/** Present from the event that reports a loss of access until access is known to have returned. */
const ACCESS_LOST = "git-access-lost/";
const SHARED_ORIGINS = ["polling", "sync", "status", "webhook"] as const;
const ACCESS_PROBLEMS: ReadonlySet<unknown> = new Set<GitProblem["kind"]>([
  "unauthorized",
  "forbidden",
  "not_found",
  "repository_replaced",
]);
/** These problems do not show whether the token has access. */
const OUTAGES: ReadonlySet<unknown> = new Set<GitProblem["kind"]>(["unreachable", "rate_limited"]);

export function readGitConnection(read: DbReader, id: string): Promise<GitConnection | undefined> {
  return getRecord(read, CONNECTIONS + id);
}

export async function listGitConnections(read: DbReader): Promise<readonly GitConnection[]> {
  return (await listRecords<GitConnection>(read, CONNECTIONS)).map(({ value }) => value);
}

export async function saveGitConnection(change: DbTransaction, connection: GitConnection): Promise<void> {
  await putRecord(change, CONNECTIONS + connection.id, connection);
  await renewCommitStatusQueue(change, connection);
}

export function readGitLink(read: DbReader, projectId: string): Promise<GitLink | undefined> {
  return getRecord(read, LINKS + projectId);
}

/** Returns the links of one connection, or of all. Includes projects that are scheduled for deletion. */
export async function listGitLinks(read: DbReader, connection?: string): Promise<readonly GitLink[]> {
  const links = (await listRecords<GitLink>(read, LINKS)).map(({ value }) => value);
  return links.filter((link) => connection === undefined || link.connection === connection);
}

export function saveGitLink(change: DbTransaction, link: GitLink): Promise<void> {
  return putRecord(change, LINKS + link.projectId, link);
}

/** Deletes a project's link, if it has one. The connection is deleted with its last link. */
export async function deleteGitLink(change: DbTransaction, projectId: string): Promise<void> {
  const link = await readGitLink(change, projectId);
  if (link === undefined) return;
  await deleteRecord(change, LINKS + projectId);
  await deleteRecord(change, problemName(link.connection, `project/${projectId}`));
  if ((await listGitLinks(change, link.connection)).length > 0) return;
  await deleteRecord(change, CONNECTIONS + link.connection);
  await deleteRecord(change, ACCESS_LOST + link.connection);
  for (const origin of SHARED_ORIGINS) await deleteRecord(change, problemName(link.connection, origin));
}

/** Returns the origins of the problems that affect a project. */
export function gitProblemOrigins(projectId: string): readonly GitProblemOrigin[] {
  return [...SHARED_ORIGINS, `project/${projectId}`];
}

export function readGitProblem(
  read: DbReader,
  connection: string,
  origin: GitProblemOrigin,
): Promise<GitProblem | undefined> {
  return getRecord(read, problemName(connection, origin));
}

/**
 * Records or clears a problem. Writes only if the problem has changed and still affects a project. While its kind stays the
 * same, a problem keeps its `since` and causes no further events.
 */
export async function setGitProblem(
  change: DbTransaction,
  connection: string,
  origin: GitProblemOrigin,
  problem: Omit<GitProblem, "since"> | undefined,
  at: number,
): Promise<void> {
  const before = await readGitProblem(change, connection, origin);
  const isSameKind = before?.kind === problem?.kind;
  if (isSameKind && before?.message === problem?.message && before?.retryAt === problem?.retryAt) return;
  const links = await listGitLinks(change, connection);
  const affected = links.filter(({ projectId }) => gitProblemOrigins(projectId).includes(origin));
  if (affected.length === 0) return;
  const name = problemName(connection, origin);
  if (problem === undefined) await deleteRecord(change, name);
  else {
    const { kind, message, retryAt, defaultBranch } = problem;
    const since = isSameKind ? before?.since : at;
    await putRecord(change, name, { kind, message, retryAt, defaultBranch, since });
  }
  if (isSameKind) return;
  for (const { projectId } of affected)
    await addProjectEvent(change, { at, projectId, kind: "git", detail: { problem: problem?.kind ?? null } });
  await recordAccess(change, connection, links, at);
}

/** Adds one event for a loss of access, however many projects, activities and intervening outages it involves. */
async function recordAccess(
  change: DbTransaction,
  connection: string,
  [link]: readonly GitLink[],
  at: number,
): Promise<void> {
  const kinds = [
    (await readGitProblem(change, connection, "sync"))?.kind,
    (await readGitProblem(change, connection, "status"))?.kind,
  ];
  const cause = kinds.find((kind) => ACCESS_PROBLEMS.has(kind));
  const name = ACCESS_LOST + connection;
  if (cause === undefined) {
    if (!kinds.some((kind) => OUTAGES.has(kind))) await deleteRecord(change, name);
  } else if (link !== undefined && (await getRecord(change, name)) === undefined) {
    await putRecord(change, name, true);
    const detail = { state: "access_lost", cause, url: (await readGitConnection(change, connection))?.url };
    await addProjectEvent(change, { at, projectId: link.projectId, kind: "git", detail });
  }
}

function problemName(connection: string, origin: GitProblemOrigin): string {
  return `${PROBLEMS}${connection}/${origin}`;
}
