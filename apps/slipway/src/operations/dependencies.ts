import type { Holdfast } from "@holdfast/server";

import type { DbTransaction } from "../database/database.ts";
import { lockEnvironment } from "../database/environment-state.ts";
import { readEnvironmentRevisionDigests } from "../database/revision-digests.ts";
import { passiveText } from "../model/passive-status.ts";
import { outOfScopeMessage, type ProjectScope } from "../model/token-scope.ts";
import type { WorkflowDeps } from "../workflows/dependencies.ts";
import type { SlipwayServices } from "../workflows/services.ts";

/** The dependencies of the operations: the database holds the current state, and the engine runs the pending work. */
export interface OperationDeps extends WorkflowDeps {
  readonly engine: Pick<
    Holdfast,
    "call" | "send" | "handle" | "promise" | "workflow" | "describe" | "list" | "schedules"
  > &
    Partial<Pick<Holdfast, "cluster">>;
  readonly services: SlipwayServices;
  /** See `PassivePlatform`. */
  readonly isPassive?: true;
  /** Call `refresh` after a connection or one of its links has changed. */
  readonly gitPolling?: { refresh(connection: string): Promise<void>; retryFailed(): Promise<void> };
}

/** Thrown when a request is rejected. The message gives the reason and the next action. */
export class RefusedError extends Error {
  override readonly name = "RefusedError";
  readonly code:
    | "not_found"
    | "invalid"
    | "conflict"
    | "build_differs"
    | "release_outdated"
    | "environment_changed"
    | "name_taken"
    | "passive"
    | "upgrade_blocked"
    | "upgrade_unfinished"
    | "project_denied";
  /** Advice for the command line, which the dashboard can omit. */
  readonly hint: string | undefined;

  constructor(code: RefusedError["code"], message: string, hint?: string) {
    super(message);
    this.hint = hint;
    this.code = code;
  }
}

export function passiveError(): RefusedError {
  return new RefusedError("passive", passiveText());
}

export function requireProjectAccess(scope: ProjectScope, project: string): void {
  if (scope !== undefined && !scope.includes(project))
    throw new RefusedError("project_denied", outOfScopeMessage(scope, project));
}

export function unknownDeploymentError(id: string): RefusedError {
  return new RefusedError("not_found", `There is no deployment ${id}.`);
}

/** An environment's revision lets a client make an action conditional on the state that its user saw. */
export interface RevisionPrecondition {
  /** If set, the action is rejected unless the environment still has this revision. */
  readonly ifRevision?: string;
}

/**
 * Call this in the transaction that accepts the action. Acceptance fixes the action's position among the requests, so no
 * request that the user did not see can precede it.
 *
 * @throws RefusedError "environment_changed".
 */
export async function requireSameRevision(
  change: DbTransaction,
  environment: string,
  { ifRevision }: RevisionPrecondition,
): Promise<void> {
  if (ifRevision === undefined) return;
  await lockEnvironment(change, environment);
  if ((await readEnvironmentRevisionDigests(change, "id", environment)).includes(ifRevision)) return;
  throw new RefusedError(
    "environment_changed",
    "The environment has changed since you read its revision, so the request had no effect. Check its current state before you retry.",
  );
}
