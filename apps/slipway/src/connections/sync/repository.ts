/**
 * The virtual object that follows one repository. Its key is the connection's ID, so the syncs of a repository never overlap.
 *
 * `sync` has no input. A webhook and a schedule both mean "look now", so lost, repeated and reordered deliveries are harmless.
 */

import { object, type ObjectContext } from "@holdfast/sdk/v1";

import { readGitConnection } from "../../database/git-connections.ts";
import { SYNC_HINT_OPTIONS, syncRepositoryHandlerRef } from "../../workflows/handler-references.ts";
import type { SyncDeps } from "./dependencies.ts";
import { updateMergeChecks } from "./merge-checks.ts";
import { reportProblems } from "./problems.ts";
import { readBranches, readPullRequests, type Batch } from "./read-heads.ts";
import { runTask } from "./run-task.ts";

/** A paused invocation would keep the object's lock. A killed one loses nothing, because the next poll plans the same work. */
const OPTIONS = { journalRetention: "10m", retry: { attempts: 5, whenExhausted: "kill" } } as const;

export function defineRepositoryObject(deps: SyncDeps) {
  return object("repository", OPTIONS, {
    sync: async (ctx): Promise<void> => {
      const production = await ctx.run("read branches", ({ signal }) => readBranches(deps, ctx.key, signal));
      await runBatch(ctx, deps, production);

      const previews = await ctx.run("read pull requests", ({ signal }) =>
        readPullRequests(deps, ctx.key, signal),
      );
      const isComplete = await runBatch(ctx, deps, previews);

      // The merge checks share this step, so that the journals of earlier versions replay.
      await ctx.run("report problems", async ({ signal }) => {
        const problem = previews.problem ?? (await updateMergeChecks(deps, ctx.key, signal));
        await reportProblems(deps, ctx.key, production, { problem });
      });
      await ctx.run("clean up", () => cleanUp(deps, ctx.key));
      // A new invocation continues the backlog, and checks production first.
      if (!isComplete) await ctx.send(syncRepositoryHandlerRef, ctx.key, undefined, SYNC_HINT_OPTIONS);
    },
  });
}

/** Returns false if work remains that should not wait for the next poll. */
async function runBatch(
  ctx: ObjectContext,
  deps: SyncDeps,
  { tasks, deadline, hasMore }: Batch,
): Promise<boolean> {
  for (const task of tasks) {
    const name = `${task.kind} ${task.head.projectId}/${task.head.environment}`;
    const wasAttempted = await ctx.run(name, ({ signal }) => runTask(deps, task, deadline, signal));
    if (!wasAttempted) return task.stored?.retry !== undefined;
  }
  return hasMore !== true;
}

async function cleanUp({ database, commits, started }: SyncDeps, connection: string): Promise<void> {
  await commits.prune();
  // Deleting a project can delete its connection.
  if ((await readGitConnection(database.read, connection)) === undefined)
    await (await started()).polling.refresh(connection);
}
