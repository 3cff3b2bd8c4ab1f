/** Performs an operator's restart: in one slice if it is small, and otherwise in several. */
import {
  newestSuccessor,
  restartOriginal,
  type RestartRecord,
  type PausableWork,
  isCancelSpreading,
  type DocumentChange,
  latestRestartId,
  type Tables,
} from "@holdfast/engine";
import {
  stepDedupName,
  MessageType,
  StepKeyGenerator,
  type JournalEntryInfo,
  type RestartDeployment,
  type RestartPlan,
  type RestartStep,
  HoldfastError,
  REUSED_KEY_WARNING,
  type InvocationActionResponse,
} from "@holdfast/protocol";

import { truncateForList } from "../../../base/index.ts";
import { rejectionToError } from "../../../ingress/index.ts";
import type { EngineAccess } from "../../../runtime/index.ts";
import { unauditedEngine } from "../audit/audited-engine.ts";
import type { ActionRequest } from "../invocations/action-request.ts";
import { type JournalAnalysis, UnsafeRestart } from "../journal/command-history.ts";
import { BYTES_PER_WORK_UNIT, filterCooperatively } from "../journal/cooperative-work.ts";
import { keepOrRerunStepName } from "../journal/journal-step.ts";
import { JournalPageBuilder } from "../journal/journal-view.ts";
import { RestartDeployments } from "./choose-deployments.ts";
import { restartChoicesForCallees, RestartAnswers } from "./operator-choices.ts";
import { keptPromiseResultWarning } from "./plan-warnings.ts";
import { acceptedRestartTree, prepareRestart, type PreparedRestart } from "./prepare-restart.ts";
import {
  RESTART_CALLEE_RPC,
  restartCallees,
  planWithRemoteCallees,
  type CalleeRestartRequest,
} from "./remote-callees.ts";
import type { RestartSpec } from "./restart-records.ts";
import { RestartReplays } from "./restart-replays.ts";
import { restartsWithPreconditions } from "./restart-tree.ts";
import { finishRestart } from "./sliced-restart.ts";

/** The number of times that a restart is planned before concurrent changes make the request fail. */
const PLANS_MAX = 5;
/** How long a request waits for an earlier cancellation or kill to reach all callees. After that, it is rejected. */
const STOP_WAIT_MS = 60_000;
const POLL_MS = 20;
const DEPLOYMENT_REASONS_MAX = 10;

export type RestartOptions = {
  /** The documents to store with the record that creates the new invocation. */
  readonly documents?: readonly DocumentChange[] | undefined;
  /** Called when the only slice of a small restart has been proposed. */
  readonly onProposed?: (() => void) | undefined;
  /** Called before each plan. If it returns a reason, the outcome is "unchanged" with that reason and no new ID. */
  readonly whyExcluded?: ((id: string) => Promise<string | undefined>) | undefined;
  /** If true, the state machine rejects a plan whose work was overtaken after `whyExcluded`, and the check is repeated. */
  readonly mustBeWanted?: boolean;
  /** Set if another partition requests the restart, for one of its callers. */
  readonly callers?: readonly string[];
  /** Set if the restart is one of several that share their replay checks. */
  readonly replays?: RestartReplays | undefined;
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
  if (hasPendingStop(engine.tables, id)) await awaitStopPropagation(engine, id);
  const { replays = new RestartReplays(engine) } = options;
  const started = await replays.whileOpen(() => startRestart(engine, id, request, options, replays));
  if ("outcome" in started) return started;
  const { newInvocationId, reason, mayHaveSlices } = started;
  const skipped = mayHaveSlices ? await awaitSlices(engine, newInvocationId, replays) : 0;
  return {
    id,
    action: "restart",
    outcome: "done",
    newInvocationId,
    ...reasonOf(reason, skipped),
    ...(skipped > 0 && { skippedCallees: skipped }),
  };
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
  replays: RestartReplays,
): Promise<Started | InvocationActionResponse> {
  const { whyExcluded, documents, onProposed } = options;
  let hasRestartedCallees = false;
  /** The deployments of the whole tree. A plan no longer includes the callees in other partitions once they are restarted. */
  let deployments: readonly RestartDeployment[] = [];
  for (let plans = 0, plansMax = PLANS_MAX; plans < plansMax; plans++) {
    const checked = latestRestartOf(engine.tables, id);
    const reason = whyExcluded && (await whyExcluded(id));
    if (reason !== undefined) return { id, action: "restart", outcome: "unchanged", reason };
    const { prepared, isStale } = await planAndReplay(engine, id, request, { replays });
    if ("outcome" in prepared) return prepared;
    // A replay can take seconds, and the preconditions do not cover a rollback, a release or an exclusion during that time.
    if (isStale && plansMax === PLANS_MAX) {
      plansMax += 1;
      continue;
    }
    const [remote, { choices }] = [remoteCalleesOf(prepared), prepared];
    // The outermost caller checks the whole tree, so that a rejection changes nothing.
    const checksTree = options.callers === undefined && !hasRestartedCallees;
    if (checksTree && remote.length > 0)
      await restartCallees(engine, remote, forCallees(id, choices, replays, true), choices);
    const tree = acceptedRestartTree(prepared);
    if (checksTree) rejectUnused(id, choices.unused);
    const planned = choices.table.build().deployments ?? [];
    deployments = hasRestartedCallees ? [...deployments, ...planned] : planned;
    if (remote.length > 0 && !hasRestartedCallees) {
      await restartCallees(engine, remote, forCallees(id, choices, replays, false, options.callers));
      hasRestartedCallees = true;
      continue;
    }
    const restarts = restartsWithPreconditions(engine.tables, tree, choices, options.mustBeWanted);
    // The preconditions name the latest restart as of this check, so the state machine rejects the slice if another one follows.
    if (restarts === undefined || latestRestartOf(engine.tables, id) !== checked) continue;
    const started = {
      newInvocationId: tree.root.record.newId,
      reason: explanationOf(tree.root, choices, deployments),
    };
    const proposal = engine.propose({ kind: "restart-slice", restarts }, documents);
    if (!tree.isLarge) onProposed?.();
    const first = await proposal;
    if (first.ok) return { ...started, mayHaveSlices: tree.isLarge };
    // The tables contain a slice that may not be durable, so they cannot be used for another plan.
    if (first.code === "outcome-unknown") throw rejectionToError(first, { invocationId: id });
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

type PlanOptions = {
  readonly replays: RestartReplays;
  /** True for the check of a callee whose caller is in another partition. */
  readonly isCallee?: boolean;
  readonly listsSteps?: boolean;
};

type ReplayedPlan = {
  readonly prepared: PreparedRestart | InvocationActionResponse;
  readonly lists?: RestartPlan | undefined;
  /** True if records were applied during the replay checks. */
  readonly isStale?: boolean;
};

/** Plans the restart in this partition and replays the work that it keeps, until the plan and its deployments agree. */
async function planAndReplay(
  engine: EngineAccess,
  id: string,
  request: ActionRequest,
  { replays, isCallee = false, listsSteps = false }: PlanOptions,
): Promise<ReplayedPlan> {
  const deployments = new RestartDeployments(engine, replays, request.deployment !== undefined);
  for (let unused: ReadonlySet<string | number> | undefined; ;) {
    const { prepared, lists } = await planWithRemoteCallees(engine, function* (planner) {
      const result = yield* prepareRestart(planner, id, request, { deployments, isCallee });
      const root = "outcome" in result || result.plan instanceof UnsafeRestart ? undefined : result.plan.root;
      return { prepared: result, lists: root && listsSteps ? yield* describeRestartPlan(root) : undefined };
    });
    if ("outcome" in prepared) return { prepared };
    const choices: RestartAnswers = prepared.choices;
    // The answer to a question that arises only on the newest deployment is not a misspelled name.
    if (unused !== undefined) choices.retainUnused([...unused]);
    unused = choices.unused;
    const position = engine.health().appliedPosition;
    if (await deployments.check(choices)) continue;
    const incompatibility = choices.keptWork
      .map(({ row }) => deployments.rejectionOf(row.id))
      .find((each) => each !== undefined);
    const isStale = engine.health().appliedPosition !== position;
    return { prepared: { ...prepared, incompatibility }, lists, isStale };
  }
}

function remoteCalleesOf({ plan }: PreparedRestart): readonly string[] {
  return plan instanceof UnsafeRestart ? [] : plan.remote;
}

function forCallees(
  id: string,
  { given, takesAll }: RestartAnswers,
  replays: RestartReplays,
  isCheck: boolean,
  callers: readonly string[] = [],
): Omit<CalleeRestartRequest, "id"> {
  return {
    fromCommand: takesAll ? "all-failed" : "failed",
    choices: restartChoicesForCallees(given),
    callers: [...callers, id],
    isCheck,
    replaysId: replays.id,
  };
}

export function serveCalleeRestarts(engine: EngineAccess): void {
  engine.partitions?.serve(
    RESTART_CALLEE_RPC,
    async ({ id, fromCommand, choices, callers, isCheck, wantsReview, replaysId }) => {
      const request = { action: "restart", fromCommand, ...choices } as const;
      await awaitStopPropagation(engine, id);
      const options = { callers, replays: RestartReplays.shared(engine, replaysId) };
      if (!isCheck) return void (await performRestart(engine, id, request, options));
      const { choices: checked, respond } = await checkRestart(engine, id, request, options);
      if (wantsReview !== true || checked.questionCount === 0) respond();
      return wantsReview === true ? checked.review : [...checked.unused].map(String);
    },
  );
}

async function awaitStopPropagation(engine: EngineAccess, id: string): Promise<void> {
  for (let waitedMs = 0; waitedMs < STOP_WAIT_MS && hasPendingStop(engine.tables, id); waitedMs += POLL_MS)
    await engine.delay(POLL_MS);
}

/** Runs the slices that follow a durable first slice. Returns the number of callees that could not be restarted. */
async function awaitSlices(
  engine: EngineAccess,
  newInvocationId: string,
  replays: RestartReplays,
): Promise<number> {
  try {
    return await finishRestart(unauditedEngine(engine), newInvocationId, replays);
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
    row?.status === "completed" &&
    [row, newestSuccessor(tables, row)].some((each) => isCancelSpreading(tables, each))
  );
}

function latestRestartOf(tables: Tables, id: string): string | undefined {
  const row = tables.invocations.get(id);
  return row && latestRestartId(restartOriginal(tables, row));
}

/** Returns the expected result without changing anything, with the plan if it is a dry run. Throws if it is a rejection. */
export async function previewRestart(
  engine: EngineAccess,
  id: string,
  request: ActionRequest,
): Promise<InvocationActionResponse> {
  const { choices, respond } = await checkRestart(engine, id, request);
  const response = respond();
  if (response.newInvocationId === undefined) rejectUnused(id, choices.unused);
  return response;
}

type RestartCheck = {
  readonly choices: RestartAnswers;
  /** Returns the expected result. Throws if the restart is unsafe or has open questions, but ignores unmatched names. */
  readonly respond: () => InvocationActionResponse;
};

/** Plans a restart in all partitions without changing anything. */
export async function checkRestart(
  engine: EngineAccess,
  id: string,
  request: ActionRequest,
  { callers, replays = new RestartReplays(engine) }: Pick<RestartOptions, "callers" | "replays"> = {},
): Promise<RestartCheck> {
  const options = { replays, isCallee: callers !== undefined, listsSteps: request.dryRun === true };
  const { prepared, lists } = await replays.whileOpen(() => planAndReplay(engine, id, request, options));
  if ("outcome" in prepared) return { choices: new RestartAnswers(request, false), respond: () => prepared };
  const { choices, changes } = prepared;
  const remote = remoteCalleesOf(prepared);
  if (remote.length > 0)
    await restartCallees(engine, remote, forCallees(id, choices, replays, true, callers), choices);
  const respond = (): InvocationActionResponse => {
    const { root } = acceptedRestartTree(prepared);
    const response = {
      id,
      action: "restart",
      outcome: "done",
      ...reasonOf(explanationOf(root, choices, choices.table.build().deployments)),
    } as const;
    if (lists === undefined) return response;
    const warning = keptPromiseResultWarning(root.history, root.record);
    if (warning !== undefined) choices.table.addWarning(truncateForList(warning));
    const plan = { ...lists, table: choices.table.build(), ...(changes && { changes }) };
    return { ...response, outcome: "unchanged", dryRun: true, plan };
  };
  return { choices, respond };
}

/** A misspelled name must not leave its step to `others`. */
function rejectUnused(invocationId: string, [name]: ReadonlySet<string | number>): void {
  if (name === undefined) return;
  const message = `A choice names ${truncateForList(JSON.stringify(name))}, but the restart of "${invocationId}" has no such step or question`;
  const hint =
    "Nothing was changed. Use --dry-run to list the steps and questions. To repeat a successful step, use --repeat-step.";
  throw new HoldfastError("restart-point-invalid", { invocationId }, { message, hint });
}

function explanationOf(
  restart: RestartSpec,
  choices: RestartAnswers,
  deployments: readonly RestartDeployment[] = [],
): string | undefined {
  const warning = keptPromiseResultWarning(restart.history, restart.record);
  const reused = choices.table.build().rows.find((row) => row.reusesKeyAfterUndo);
  const aboutDeployments = deployments.flatMap(({ choice, isDoubtful, reason }) => {
    if (isDoubtful === true) return `Warning: ${reason}`;
    return choice === "original" ? reason : [];
  });
  const parts = [
    restart.reason,
    ...[...new Set(aboutDeployments)].slice(0, DEPLOYMENT_REASONS_MAX),
    warning && `Warning: ${warning}`,
    reused && `Warning: step \`${reused.name}\` ${REUSED_KEY_WARNING}`,
  ].filter((part) => part !== undefined);
  return parts.length === 0 ? undefined : parts.map((part) => truncateForList(part)).join(". ");
}

function reasonOf(reason: string | undefined, skipped = 0): Pick<InvocationActionResponse, "reason"> {
  if (reason === undefined) return {};
  const except =
    skipped === 0 ? "" : `. Callees that changed during the restart and remain failed: ${skipped}`;
  return { reason: reason + except };
}

// Describes what a restart would keep, and what it would run again.

const LISTED_MAX = 100;

/** The command types that a plan shows, because users recognize them as work that their handler does. */
const VISIBLE_COMMANDS: ReadonlySet<string> = new Set([
  "Run",
  "Call",
  "OneWayCall",
  "Sleep",
  "GetPromise",
  "CompletePromise",
  "AttachInvocation",
  "SendSignal",
  "CompleteAwakeable",
  "Reschedule",
  "EmitEvent",
  "RequestEvent",
  "AppendList",
  "WriteStream",
]);

function* describeRestartPlan({ history, record, keptLater }: RestartSpec): PausableWork<RestartPlan> {
  const { fromCommand, carryOver } = record;
  const dropped = new Set(carryOver?.dropped);
  const view = new JournalPageBuilder(history.row);
  const journal: JournalEntryInfo[] = [];
  for (const [index, entry] of history.journal.entries()) {
    journal.push(view.add(entry, index));
    yield 5 + entry.body.length / BYTES_PER_WORK_UNIT;
  }
  const sameKeys = yield* withSameKeys(history, record);
  const kept: RestartStep[] = [];
  const again: RestartStep[] = [];
  let commandIndex = -1;
  for (const entry of journal) {
    const { kind, type } = entry;
    if (kind !== "command") continue;
    commandIndex += 1;
    // The undo steps of the old invocation are not part of the work.
    const recorded = (commandIndex > fromCommand ? history.work : history.steps)[commandIndex];
    if (recorded === undefined || !VISIBLE_COMMANDS.has(type)) continue;
    yield 5;
    // A command that is copied without its result is executed or awaited again.
    const isCopied =
      commandIndex <= fromCommand && entry.completed !== false && !dropped.has(entry.completedBy ?? -1);
    const isKept = isCopied || keptLater?.has(recorded) === true;
    const undo = recorded.outcome === "undone" ? "succeeded" : recorded.undoFailed ? "failed" : undefined;
    const choiceName = keepOrRerunStepName(recorded);
    const step: RestartStep = {
      ...stepOf(journal, entry, commandIndex),
      ...(undo && { undo }),
      ...(choiceName !== undefined && { choiceName }),
    };
    if (isKept) kept.push(step);
    else again.push(sameKeys.has(commandIndex) ? { ...step, sameKey: true } : step);
  }
  return {
    fromCommand,
    keptCount: kept.length,
    kept: kept.slice(0, LISTED_MAX),
    againCount: again.length,
    again: again.slice(0, LISTED_MAX),
  };
}

/**
 * Returns the indexes of the steps that get their old idempotency keys, provided that the handler reaches them in the same
 * order.
 */
function* withSameKeys(
  { steps }: JournalAnalysis,
  { newId, carryOver }: RestartRecord,
): PausableWork<ReadonlySet<number>> {
  if (carryOver === undefined) return new Set();
  const keys = new StepKeyGenerator(newId, carryOver.inherited.keys);
  const same = yield* filterCooperatively(
    steps,
    1,
    ({ command, key }) =>
      command.type === MessageType.Run && keys.next(stepDedupName(command), command.completionId) === key,
  );
  return new Set(same.map(({ index }) => index));
}

function stepOf(
  journal: readonly JournalEntryInfo[],
  entry: JournalEntryInfo,
  commandIndex: number,
): RestartStep {
  const { type, name, detail, completed = true, completedBy } = entry;
  const failure = completedBy === undefined ? undefined : journal[completedBy]?.failure?.message;
  return {
    commandIndex,
    type,
    succeeded: completed && failure === undefined,
    ...(name === undefined ? {} : { name }),
    ...(detail === undefined ? {} : { detail }),
    ...(failure === undefined ? {} : { failure }),
  };
}
