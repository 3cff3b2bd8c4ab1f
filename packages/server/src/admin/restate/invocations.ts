/** The `/invocations/{id}` routes of Restate's admin API, for single changes and batches. */

import { setImmediate as nextTurn } from "node:timers/promises";

import { HoldfastError } from "@holdfast/protocol";

import { invalidRequest, arrayOf, pathNotFound, required, text } from "../../base/index.ts";
import {
  rpcToOwner,
  type EngineAccess,
  groupByPartition,
  LONG_RPC_TIMEOUT,
  PING_RPC,
  type Rpc,
  SHORT_RPC_TIMEOUT,
} from "../../runtime/index.ts";
import type { OperatorInfo } from "../operations/access/operator-auth.ts";
import { currentExclusionReason, planBulkAction } from "../operations/bulk/bulk-plan.ts";
import { loadCallGraph } from "../operations/bulk/call-graph.ts";
import { pathParam, countParam, queryParam } from "../routes/request-context.ts";
import {
  RESTATE_TO_HOLDFAST_ACTIONS,
  runRestateAction,
  type RestateActionOptions,
  invocationById,
  type RestateInvocationAction,
  RESTATE_ACTIONS,
} from "./invocation-actions.ts";
import {
  readRestateBody,
  type RestateRequest,
  type RestateResponse,
  type RestateRoute,
} from "./request-context.ts";
import { messageWithHint, RestateRefusal } from "./restate-errors.ts";

/** The maximum number of invocations in one request. */
const BATCH_MAX = 1_000;
/** The number of changes proposed at a time, so that other requests are served in between. */
const SLICE = 50;
const MODES: readonly RestateInvocationAction[] = ["cancel", "kill", "purge"];

const ALONE = "To restart it anyway, use PATCH /invocations/{id}/restart-as-new";
/** No exclusion applies, because a request lists each ID explicitly. */
const RESTART_RULES = { repeat: false, keepsSends: false, ignored: "all" } as const;

type Failed = { readonly invocation_id: string; readonly error: string };
type Restarted = { readonly old_invocation_id: string; readonly new_invocation_id: string };

type Changed = string | Restarted | Failed;

function skippedResult(id: string, reason: string): Failed {
  return { invocation_id: id, error: `Skipped to avoid duplicate work: ${reason}. ${ALONE}` };
}

function isFailed(result: Changed): result is Failed {
  return typeof result === "object" && "error" in result;
}

/** `DELETE /invocations/{id}?mode=`, the legacy way to cancel, kill or purge an invocation. */
export async function restateDeleteInvocationRoute(exchange: RestateRequest): Promise<RestateResponse> {
  const { engine } = exchange;
  const mode = (queryParam(exchange, "mode") ?? "Cancel").toLowerCase();
  const change = MODES.find((each) => each === mode);
  if (change === undefined) throw invalidRequest('"mode" must be Cancel, Kill or Purge', { field: "mode" });
  await runRestateAction(engine, invocationById(engine, pathParam(exchange, "id")), change);
  return { status: 202 };
}

/** `PATCH /invocations/{id}/{change}`, with all parameters in the path and the query string. */
export function restatePatchCallRoute(change: RestateInvocationAction): RestateRoute {
  return async (exchange) => {
    const { engine } = exchange;
    const row = invocationById(engine, pathParam(exchange, "id"));
    const { isPending, newInvocationId } = await runRestateAction(engine, row, change, {
      deployment: queryParam(exchange, "deployment"),
      from: countParam(queryParam(exchange, "from"), "from", 0, Infinity),
    });
    return {
      status: isPending ? 202 : 200,
      ...(newInvocationId === undefined ? {} : { body: { new_invocation_id: newInvocationId } }),
    };
  };
}

/**
 * Changes each invocation separately, so that one rejection does not affect the others. To avoid duplicate work, it skips a
 * callee if the change propagates to it from its caller, or if its restarted caller will call it again.
 */
export async function restateBulkRoute(exchange: RestateRequest): Promise<RestateResponse> {
  const name = pathParam(exchange, "change");
  const change = RESTATE_ACTIONS.find((each) => each === name);
  if (change === undefined) throw pathNotFound(["internal", "invocations_batch_operations", name]);
  const { ids, options } = readRestateBody(
    exchange,
    { invocation_ids: arrayOf(text), deployment: text },
    (input) => ({
      ids: required(input.invocation_ids, "invocation_ids"),
      options: { deployment: input.deployment },
    }),
  );
  if (ids.length > BATCH_MAX)
    throw invalidRequest(`"invocation_ids" has ${ids.length} IDs; the maximum is ${BATCH_MAX}`);
  const results = await changeAll(exchange, ids, change, options);
  // An invocation has no result of its own if the change propagated to it from its caller.
  const outcomes = ids.map((id) => results.get(id) ?? id);
  return {
    body: { succeeded: outcomes.filter((each) => !isFailed(each)), failed: outcomes.filter(isFailed) },
  };
}

type ChangeRequest = {
  readonly ids: readonly string[];
  readonly change: RestateInvocationAction;
  readonly options: RestateActionOptions;
  readonly operator: OperatorInfo;
};

export const RESTATE_BULK_ACTION_RPC: Rpc<ChangeRequest, ReadonlyMap<string, Changed>> = {
  name: "admin.change",
  /** Proposes the changes in order and in one tick, so that stopping a key's holder does not start the next invocation. */
  async run(engine, { ids, change, options }) {
    return new Map(
      await Promise.all(ids.map(async (id) => [id, await changeOne(engine, id, change, options)] as const)),
    );
  },
};

async function changeAll(
  { engine, operator }: RestateRequest,
  ids: readonly string[],
  change: RestateInvocationAction,
  options: RestateActionOptions,
): Promise<ReadonlyMap<string, Changed>> {
  const results = new Map<string, Changed>();
  const rules = {
    ...RESTART_RULES,
    engine,
    action: RESTATE_TO_HOLDFAST_ACTIONS[change],
  };
  const graph = await loadCallGraph(new Set(ids), rules, true);
  const createdAt = (id: string): number => graph.node(id)?.createdAt ?? 0;
  const changeAtOwner = async (own: readonly string[]): Promise<void> => {
    const [first = ""] = own;
    await rpcToOwner(engine, first, PING_RPC, undefined, SHORT_RPC_TIMEOUT);
    const changed = await rpcToOwner(
      engine,
      first,
      RESTATE_BULK_ACTION_RPC,
      { ids: own, change, options, operator },
      LONG_RPC_TIMEOUT,
    );
    for (const [id, result] of changed) results.set(id, result);
  };
  let planned = 0;
  const plan = await planBulkAction(new Set(ids.toSorted((a, b) => createdAt(a) - createdAt(b))), graph, {
    ...rules,
    // Rejections are handled per invocation, when it is changed.
    isRefused: () => Promise.resolve(false),
    pause: () => (++planned % SLICE === 0 ? nextTurn() : undefined),
  });
  for (const { id, reason } of plan.leftOut) results.set(id, skippedResult(id, reason));
  // Restarts must be applied in the order of the plan, and each one can take several ticks.
  const size = change === "restart-as-new" ? 1 : SLICE;
  const changeEach = async (some: readonly string[]): Promise<void> => {
    for (let at = 0; at < some.length; at += size) {
      const slice = some.slice(at, at + size);
      await Promise.all(groupByPartition(engine, slice).map(changeAtOwner));
      await nextTurn();
    }
  };
  await changeEach(plan.alone);
  // The change should have propagated to these invocations from their callers. Changing those callers failed, so change the
  // invocations directly.
  await changeEach(plan.through.filter(({ top }) => isFailed(results.get(top) ?? top)).map(({ id }) => id));
  return results;
}

async function changeOne(
  engine: EngineAccess,
  id: string,
  change: RestateInvocationAction,
  options: RestateActionOptions,
): Promise<Changed> {
  try {
    const row = invocationById(engine, id);
    const { newInvocationId, skipped } = await runRestateAction(engine, row, change, options, () =>
      currentExclusionReason(engine, id, RESTART_RULES),
    );
    if (skipped !== undefined) return skippedResult(id, skipped);
    if (newInvocationId === undefined) return id;
    return { old_invocation_id: id, new_invocation_id: newInvocationId };
  } catch (error) {
    return { invocation_id: id.slice(0, 100), error: reasonOf(error) };
  }
}

/**
 * Returns the message for a rejected change. Rethrows a server error, which fails the whole batch. Changes that were already
 * applied are kept, and the client can safely request them again.
 */
function reasonOf(error: unknown): string {
  if (error instanceof HoldfastError && error.status < 500 && error.code !== "overloaded")
    return messageWithHint(error);
  if (error instanceof RestateRefusal) return error.message;
  throw error;
}
