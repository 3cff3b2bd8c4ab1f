/** Performs an operator's restart: in one tick if it is small, and otherwise in slices. */
import { isBeingStopped, type DocumentChange, type Outcome, type Tables, type Work } from "@holdfast/engine";
import { HoldfastError, type InvocationActionResponse } from "@holdfast/protocol";

import { listed } from "../../base/shown-length.ts";
import type { EngineAccess } from "../../engine/engine-access.ts";
import { refusalOf } from "../../ingress/outcome.ts";
import type { ActionRequest } from "../actions/action-request.ts";
import { withoutAudit } from "../audit/audited-engine.ts";
import { newestOf } from "./history.ts";
import { keptDecisionWarning } from "./kept-decision.ts";
import { planOf } from "./plan-view.ts";
import { withPreconditions } from "./preconditions.ts";
import { prepareRestart } from "./prepare-restart.ts";
import { RESTART_CALLEE, restartCallees, withRemoteCallees, type CalleeRestart } from "./remote-callees.ts";
import type { Restart } from "./restart-records.ts";
import type { RestartTree } from "./restart-tree.ts";
import { completeRestart } from "./sliced-restart.ts";

/** The number of times that a restart is planned before concurrent changes make the request fail. */
const PLANS_MAX = 5;
/** How long a request waits for an earlier cancellation or kill to reach all callees. After that, it is rejected. */
const STOP_WAIT_MS = 60_000;
const POLL_MS = 20;

export type RestartOptions = {
  /** The documents to store with the record that creates the new invocation. */
  readonly documents?: readonly DocumentChange[] | undefined;
  /** Called when all records of a small restart have been proposed. */
  readonly onProposed?: () => void;
  /** Set if another partition requests the restart, for one of its callers. */
  readonly callers?: readonly string[];
};

/**
 * Resolves when the last slice is durable. Throws if the restart is rejected, in which case only callees in other
 * partitions may have been restarted. Throws `outcome-unknown` if the server stops during the restart.
 */
export async function performRestart(
  engine: EngineAccess,
  id: string,
  request: ActionRequest,
  options: RestartOptions,
): Promise<InvocationActionResponse> {
  if (hasPendingStop(engine.tables, id)) await whenStopsHaveSpread(engine, id);
  const started = await startRestart(engine, id, request, options);
  if ("outcome" in started) return started;
  const { newInvocationId, reason, mayHaveSlices } = started;
  const skipped = mayHaveSlices ? await awaitSlices(engine, newInvocationId) : 0;
  return { id, action: "restart", outcome: "done", newInvocationId, ...reasonOf(reason, skipped) };
}

/** The result of `startRestart`. It omits the plan, so the decoded journal is freed before the slices run. */
type Started = {
  readonly newInvocationId: string;
  readonly reason: string | undefined;
  readonly mayHaveSlices: boolean;
};

/** Plans the restart and records its first slice. Returns the response if there is nothing to do. */
async function startRestart(
  engine: EngineAccess,
  id: string,
  request: ActionRequest,
  options: RestartOptions,
): Promise<Started | InvocationActionResponse> {
  let hasRestartedCallees = false;
  for (let plans = 0; plans < PLANS_MAX; plans++) {
    const preparing = withRemoteCallees(engine, (planner) => prepareRestart(planner, id, request));
    const tree = preparing instanceof Promise ? await preparing : preparing;
    if ("outcome" in tree) return tree;
    const { remote = [] } = tree;
    if (remote.length > 0 && !hasRestartedCallees) {
      // The outermost caller checks the whole tree, so that a rejection changes nothing.
      if (options.callers === undefined) await restartCallees(engine, remote, forCallees(id, request, true));
      await restartCallees(engine, remote, forCallees(id, request, false, options.callers));
      hasRestartedCallees = true;
      continue;
    }
    const restarts = withPreconditions(engine.tables, tree, request.fromCommand === "all-failed");
    if (restarts === undefined) continue;
    const started = { newInvocationId: tree.root.record.newId, reason: explanationOf(tree.root) };
    // A plan that was paused can be stale in any part, so it needs a record that is applied entirely or not at all.
    if (!tree.isLarge && tree === preparing) {
      const outcome = await proposeAll(engine, tree, options);
      if (!outcome.ok) throw refusalOf(outcome, { invocationId: id });
      return { ...started, mayHaveSlices: false };
    }
    const first = await engine.propose({ kind: "restart-slice", restarts }, options.documents);
    if (first.ok) return { ...started, mayHaveSlices: true };
    // The tables contain a slice that may not be durable, so they cannot be used for another plan.
    if (first.code === "outcome-unknown") throw refusalOf(first, { invocationId: id });
  }
  throw new HoldfastError(
    "restart-unsafe",
    {
      invocationId: id,
      reason: "other requests kept changing its state while the restart was being planned",
    },
    {
      hint: `${hasRestartedCallees ? "Only its callees in other partitions were restarted" : "Nothing was changed"}. Retry when the object is idle.`,
    },
  );
}

function forCallees(
  id: string,
  { fromCommand }: ActionRequest,
  isCheck: boolean,
  callers: readonly string[] = [],
): Omit<CalleeRestart, "id"> {
  return {
    fromCommand: fromCommand === "all-failed" ? fromCommand : "failed",
    callers: [...callers, id],
    isCheck,
  };
}

export function serveCalleeRestarts(engine: EngineAccess): void {
  engine.partitions?.serve(RESTART_CALLEE, async ({ id, fromCommand, callers, isCheck }) => {
    const request = { action: "restart", fromCommand } as const;
    await whenStopsHaveSpread(engine, id);
    await (isCheck
      ? previewRestart(engine, id, request, callers)
      : performRestart(engine, id, request, { callers }));
  });
}

async function whenStopsHaveSpread(engine: EngineAccess, id: string): Promise<void> {
  for (let waitedMs = 0; waitedMs < STOP_WAIT_MS && hasPendingStop(engine.tables, id); waitedMs += POLL_MS)
    await engine.delay(POLL_MS);
}

/** Runs the slices that follow a durable first slice. Returns the number of callees that could not be restarted. */
async function awaitSlices(engine: EngineAccess, newInvocationId: string): Promise<number> {
  try {
    return await completeRestart(withoutAudit(engine), newInvocationId);
  } catch (error) {
    if (!(error instanceof HoldfastError && error.code === "shutting-down")) throw error;
    // Clients resend a request after `shutting-down`, which could restart the invocation a second time.
    const message = `The server stopped before it finished restarting the invocation as ${newInvocationId}`;
    const hint = "The restart resumes automatically. Check the new invocation before you restart again.";
    throw new HoldfastError("outcome-unknown", { newInvocationId }, { cause: error, message, hint });
  }
}

function hasPendingStop(tables: Tables, id: string): boolean {
  const row = tables.tasks.hasStops ? tables.invocations.get(id) : undefined;
  return (
    row?.status === "completed" && [row, newestOf(tables, row)].some((each) => isBeingStopped(tables, each))
  );
}

/** Proposes the callees first and in the same tick, so that the caller's kept calls can attach to them. */
async function proposeAll(
  engine: EngineAccess,
  { root, callees }: RestartTree,
  { documents, onProposed }: RestartOptions,
): Promise<Outcome> {
  const before = callees.map(({ record }) => withoutAudit(engine).propose(record));
  const own = engine.propose(root.record, documents);
  onProposed?.();
  const [outcome] = await Promise.all([own, ...before]);
  return outcome;
}

/** Returns the expected result without changing anything, with the plan if it is a dry run. Throws if it is a rejection. */
export async function previewRestart(
  engine: EngineAccess,
  id: string,
  request: ActionRequest,
  callers?: readonly string[],
): Promise<InvocationActionResponse> {
  let remote: readonly string[] = [];
  const expected = await withRemoteCallees(engine, function* (planner): Work<InvocationActionResponse> {
    remote = [];
    const tree = yield* prepareRestart(planner, id, request);
    if ("outcome" in tree) return tree;
    remote = tree.remote ?? [];
    const response = {
      id,
      action: "restart",
      outcome: "done",
      ...reasonOf(explanationOf(tree.root)),
    } as const;
    if (request.dryRun !== true) return response;
    const { root, changes } = tree;
    const plan = yield* planOf(root.history, root.record);
    return {
      ...response,
      outcome: "unchanged",
      dryRun: true,
      plan: changes === undefined ? plan : { ...plan, changes },
    };
  });
  await restartCallees(engine, remote, forCallees(id, request, true, callers));
  return expected;
}

function explanationOf(restart: Restart): string | undefined {
  const parts = [restart.reason, keptDecisionWarning(restart)].filter((part) => part !== undefined);
  return parts.length === 0 ? undefined : parts.map((part) => listed(part)).join(". ");
}

function reasonOf(reason: string | undefined, skipped = 0): Pick<InvocationActionResponse, "reason"> {
  if (reason === undefined) return {};
  const except =
    skipped === 0 ? "" : `. Callees that changed during the restart and remain failed: ${skipped}`;
  return { reason: reason + except };
}
