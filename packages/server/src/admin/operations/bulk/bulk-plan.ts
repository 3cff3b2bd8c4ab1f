/**
 * Plans a bulk action before anything is changed, like a dry run. Otherwise the first changes could affect the rest. For
 * example, pausing one invocation can start another that was not meant to be paused.
 *
 * Some actions propagate between invocations. Cancelling or killing a caller also affects its callees, which must not
 * receive the action twice. A restarted caller calls its callees again, except for workflows. For a workflow, the caller
 * attaches to the newest run, so the workflow must be restarted before the caller.
 */

import { ROW_READ_COST, type PausableWork } from "@holdfast/engine";

import type { EngineAccess } from "../../../runtime/index.ts";
import { runYielding } from "../journal/cooperative-work.ts";
import { CALLER_EXCLUSIONS, describeExclusion } from "../restart/bulk-exclusions.ts";
import { lostInputEditReason } from "../restart/outdated-restart.ts";
import {
  type BulkCallGraph,
  type CallGraphNode,
  type CallGraphOptions,
  loadCallGraph,
  type IgnoredExclusions,
} from "./call-graph.ts";

export type BulkPlan = {
  readonly alone: string[];
  /** The invocations to which the action propagates from a caller, each with the id of that caller (`top`). */
  readonly through: Array<{ readonly id: string; readonly top: string }>;
  /** Routine skips come last, because only the start of this list is stored and shown. */
  readonly leftOut: Array<{ readonly id: string; readonly reason: string }>;
  /** The number of entries at the start of `leftOut` that are not routine. */
  readonly reviewCount: number;
};

export type BulkPlanOptions = CallGraphOptions & {
  /** For "restart": restarts an invocation even if that would repeat work. */
  readonly repeat: boolean;
  /** Returns true if the action would be rejected, and records the reason. */
  readonly isRefused: (id: string) => Promise<boolean>;
  /** Announces a restart that `isRefused` will be asked about. */
  readonly startPreview?: (id: string) => void;
  /** Returns true if a rejected restart only needs an operator's choice. */
  readonly needsChoice?: (id: string) => boolean;
  /** Called after each invocation, to let other work run. */
  readonly pause: () => Promise<void> | undefined;
};

/** `ids` must be ordered oldest first. */
export async function planBulkAction(
  ids: ReadonlySet<string>,
  graph: BulkCallGraph,
  options: BulkPlanOptions,
): Promise<BulkPlan> {
  const { action, isRefused } = options;
  const plan: Omit<BulkPlan, "reviewCount"> = { alone: [], through: [], leftOut: [] };
  const joined: string[] = [];
  const routineSkips: BulkPlan["leftOut"] = [];
  const reached = await reachedThrough(ids, graph, options);
  /** For each object key, the first restart that needs a choice. Later ones must not overtake it. */
  const undecided = new Map<string | undefined, string>();
  for await (const { id, skip } of withSkips(ids, graph, options)) {
    const lock = graph.node(id)?.lock;
    const earlier = undecided.get(lock);
    const top = reached.get(id);
    if (skip !== undefined)
      (skip.kind === "routine" ? routineSkips : plan.leftOut).push({ id, reason: skip.reason });
    else if (await isRefused(id)) {
      if (lock !== undefined && options.needsChoice?.(id) === true) undecided.set(lock, earlier ?? id);
    } else if (earlier !== undefined)
      plan.leftOut.push({ id, reason: `it follows ${earlier}, which has the same key and needs a choice` });
    else if (top !== undefined) plan.through.push({ id, top });
    else if (action === "restart" && isJoined(graph, ids, id)) joined.push(id);
    else plan.alone.push(id);
  }
  // Handle the newest invocations first. Otherwise each queued invocation would start as soon as its predecessor was
  // stopped.
  if (action === "cancel" || action === "kill" || action === "pause") plan.alone.reverse();
  // Restart the newest workflow first, because the others may call it.
  return {
    ...plan,
    alone: [...joined.toReversed(), ...plan.alone],
    leftOut: [...plan.leftOut, ...routineSkips],
    reviewCount: plan.leftOut.length,
  };
}

/** The number of restarts that are previewed concurrently, because each one waits for its replay checks. */
const CONCURRENT_PREVIEWS = 16;

/** Yields the invocations in the order of the plan. The previews of restarts start a few positions earlier. */
async function* withSkips(
  ids: ReadonlySet<string>,
  graph: BulkCallGraph,
  options: BulkPlanOptions,
): AsyncGenerator<{ readonly id: string; readonly skip: Skip | undefined }, void, void> {
  const isRestart = options.action === "restart";
  const ahead: Array<{ readonly id: string; readonly skip: Skip | undefined }> = [];
  for (const id of isRestart ? inAcceptanceOrder(ids, graph) : ids) {
    await options.pause();
    const skip = isRestart
      ? await runYielding(options.engine, () => findSkip(options, graph, ids, id))
      : undefined;
    if (isRestart && skip === undefined) options.startPreview?.(id);
    if (ahead.push({ id, skip }) === CONCURRENT_PREVIEWS || !isRestart) yield* ahead.splice(0, 1);
  }
  yield* ahead;
}

// -- restarting ------------------------------------------------------------------------------------------------------

/** A skip is routine if another restart covers the work. An operator should review the other skips. */
type Skip = { readonly kind: "routine" | "review"; readonly reason: string };

const routineSkip = (reason: string): Skip => ({ kind: "routine", reason });
const skipToReview = (reason: string): Skip => ({ kind: "review", reason });

type ExclusionOptions = Pick<
  BulkPlanOptions,
  "repeat" | "ignored" | "keepsSends" | "keepsEarlierFailures" | "cache"
>;

/** Returns the exclusions that a request overrides. */
export function ignoredExclusions(order: {
  readonly filter: { readonly ids?: unknown };
  readonly repeat: boolean;
  readonly includeCancelled?: boolean;
  readonly includeSkipped?: boolean;
}): IgnoredExclusions {
  if (order.includeSkipped ?? order.filter.ids !== undefined) return "all";
  return [
    ...(order.includeCancelled === true ? (["cancelled", "killed"] as const) : []),
    ...(order.repeat ? CALLER_EXCLUSIONS : []),
  ];
}

/** A restart that has failed again keeps the position of its original. */
function inAcceptanceOrder(ids: ReadonlySet<string>, graph: BulkCallGraph): string[] {
  return Array.from(ids, (id) => {
    const { createdAt = 0, order: [dueAt, number] = [createdAt, 0] } = graph.node(id) ?? {};
    return { id, dueAt, number };
  })
    .sort((a, b) => a.dueAt - b.dueAt || a.number - b.number)
    .map(({ id }) => id);
}

/** Applies the plan's exclusion rule to one of its steps again, because restarts, events and replacements may have followed the plan. */
export async function currentExclusionReason(
  engine: EngineAccess,
  id: string,
  rules: ExclusionOptions,
): Promise<string | undefined> {
  const ids = new Set([id]);
  // Only the plan knows which workflows their callers need.
  const ignored = rules.ignored === "all" ? rules.ignored : [...rules.ignored, ...CALLER_EXCLUSIONS];
  const check = async (keepsSends: boolean): Promise<string | undefined> => {
    const options = { ...rules, engine, action: "restart", ignored, keepsSends } as const;
    const graph = await loadCallGraph(ids, options);
    return (await runYielding(engine, () => findSkip(options, graph, ids, id)))?.reason;
  };
  // A send can only remove a reason, so the callers' journals are read only if there is one.
  const reason = await check(false);
  return reason !== undefined && rules.keepsSends ? check(true) : reason;
}

function* findSkip(
  options: ExclusionOptions,
  graph: BulkCallGraph,
  ids: ReadonlySet<string>,
  id: string,
): PausableWork<Skip | undefined> {
  const { repeat, ignored, keepsSends } = options;
  const original = graph.node(id)?.original;
  if (original !== undefined && original.restart !== id)
    return routineSkip(`it did not run, and its original was restarted again as ${original.restart}`);
  if (original !== undefined && ids.has(original.id)) {
    const isIncluded = (yield* findSkip(options, graph, ids, original.id)) === undefined;
    if (isIncluded)
      return routineSkip(`it did not run, and its original ${original.id} is restarted instead`);
  }
  const repeated = repeat ? undefined : yield* whyRepeated(graph, ids, id, keepsSends);
  if (repeated !== undefined) return repeated;
  const reason = graph.skipReason(id);
  if (reason !== undefined) return skipToReview(reason);
  const failed = graph.node(id)?.failed;
  if (failed === undefined || ignored === "all") return undefined;
  // The original of a failure handler can be in another partition, or be restarted by this action, also through its caller.
  if (graph.node(failed)?.isOvertaken === true)
    return skipToReview(describeExclusion({ kind: "original-overtaken", by: failed }));
  if (isRestarted(graph, ids, failed))
    return routineSkip(describeExclusion({ kind: "original-restarted", by: failed }));
  const caller = yield* findCaller(graph, failed, keepsSends, (each) => isRestarted(graph, ids, each));
  if (caller === undefined) return undefined;
  return routineSkip(`it is the failure handler of ${failed}, whose caller ${caller} is restarted`);
}

/** Returns the reason if restarting an invocation together with the others would repeat work, otherwise undefined. */
function* whyRepeated(
  graph: BulkCallGraph,
  ids: ReadonlySet<string>,
  id: string,
  keepsSends: boolean,
): PausableWork<Skip | undefined> {
  const node = graph.node(id);
  if (node?.outdatedRestart?.isEdited === true)
    return skipToReview(lostInputEditReason(node.outdatedRestart));
  if (node?.restart !== undefined && node.outdatedRestart === undefined)
    return routineSkip(`it was already restarted as ${node.restart}`);
  if (node?.isRun === true) return undefined;
  const caller = yield* findCaller(graph, id, keepsSends, (each) => isRestarted(graph, ids, each));
  if (caller === undefined) return undefined;
  const callersRestart = graph.node(caller)?.restart;
  const does =
    callersRestart === undefined
      ? "is also selected, and its restart repeats this call if it needs it"
      : `was already restarted as ${callersRestart}`;
  const reason = `its upstream caller ${caller} ${does}`;
  if (keepsSends || node?.hasIdempotencyKey !== true) return routineSkip(reason);
  return skipToReview(
    `${reason}. A call with the same idempotency key returns the old outcome until this invocation is purged`,
  );
}

/** Returns true if the invocation was restarted, or is selected and needs repair. */
function isRestarted(graph: BulkCallGraph, ids: ReadonlySet<string>, id: string): boolean {
  return graph.node(id)?.restart !== undefined || (ids.has(id) && graph.skipReason(id) === undefined);
}

/** Finds the nearest upstream caller that matches. With `keepsSends`, the search ends at a one-way send. */
function* findCaller(
  graph: BulkCallGraph,
  id: string,
  keepsSends: boolean,
  isFound: (id: string) => boolean,
): PausableWork<string | undefined> {
  const seen = new Set([id]);
  for (const each of seen) {
    yield ROW_READ_COST;
    const caller = graph.node(each)?.firstSource;
    if (caller === undefined || (keepsSends && graph.hasSent(caller, each))) break;
    if (caller !== id && isFound(caller)) return caller;
    seen.add(caller);
  }
  return undefined;
}

/** Returns true for a workflow that another invocation in the set has called. */
function isJoined(graph: BulkCallGraph, ids: ReadonlySet<string>, id: string): boolean {
  const above: FindCallers = ({ firstSource }) => (firstSource === undefined ? [] : [firstSource]);
  return graph.node(id)?.isRun === true && search(graph, id, above, (each) => ids.has(each)) !== undefined;
}

// -- cancelling and killing ------------------------------------------------------------------------------------------

/** Returns the callers from which a cancellation or kill propagates to an invocation. */
type FindCallers = (node: CallGraphNode) => readonly string[];

/**
 * Finds the invocations to which the action propagates from other invocations in the set, and maps each one to its topmost
 * caller in the set. In a cycle of calls, one invocation is treated as the topmost.
 */
async function reachedThrough(
  ids: ReadonlySet<string>,
  graph: BulkCallGraph,
  { action, pause }: BulkPlanOptions,
): Promise<ReadonlyMap<string, string>> {
  const reached = new Map<string, string>();
  if (action !== "cancel" && action !== "kill") return reached;
  // A kill also reaches invocations that a handler using Restate's SDK started with a send.
  const above: FindCallers = ({ callers, source }) =>
    action === "kill" && source !== undefined && graph.node(source)?.killsSends === true
      ? [...callers, source]
      : callers;
  const below: string[] = [];
  const tops = new Set<string>();
  for (const id of ids) {
    await pause();
    if (search(graph, id, above, (each) => ids.has(each)) === undefined) tops.add(id);
    else below.push(id);
  }
  for (const id of below) {
    await pause();
    const found = search(graph, id, above, (each) => tops.has(each) || reached.has(each));
    if (found === undefined) tops.add(id);
    else reached.set(id, reached.get(found) ?? found);
  }
  return reached;
}

/** Finds the nearest caller that matches. */
function search(
  graph: BulkCallGraph,
  id: string,
  above: FindCallers,
  isFound: (id: string) => boolean,
): string | undefined {
  const seen = new Set([id]);
  for (const each of seen) {
    const node = graph.node(each);
    for (const next of node === undefined ? [] : above(node)) {
      if (next !== id && isFound(next)) return next;
      seen.add(next);
    }
  }
  return undefined;
}
