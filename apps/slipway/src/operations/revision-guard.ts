/** An environment's revision lets a client make an action conditional on the state that its user saw. */

import type { DbTransaction } from "../database/database.ts";
import { lockEnvironment } from "../database/environment-state.ts";
import { readRevisions } from "../database/revisions.ts";
import { RefusedError } from "./dependencies.ts";

export interface RevisionGuard {
  /** If set, the action is rejected unless the environment still has this revision. */
  readonly ifRevision?: string;
}

/**
 * Call this in the transaction that accepts the action. Acceptance fixes the action's position among the requests, so no
 * request that the user did not see can precede it.
 *
 * @throws RefusedError "environment_changed".
 */
export async function requireRevision(
  change: DbTransaction,
  environment: string,
  { ifRevision }: RevisionGuard,
): Promise<void> {
  if (ifRevision === undefined) return;
  await lockEnvironment(change, environment);
  if ((await readRevisions(change, "id", environment)).includes(ifRevision)) return;
  throw new RefusedError(
    "environment_changed",
    "The environment has changed since you read its revision, so the request had no effect. Check its current state before you retry.",
  );
}
