/** Builds the records of a restart from an operator's request. */

import {
  latestRestartId,
  newestSuccessor,
  restartOriginal,
  partialJournalKind,
  type Invocation,
  type PausableWork,
  type Tables,
} from "@holdfast/engine";
import {
  HoldfastError,
  MessageType,
  type RestartInputChange,
  type InvocationActionResponse,
} from "@holdfast/protocol";

import { invalidRequest, toEncodedValue, truncateForList } from "../../../base/index.ts";
import type { ActionRequest } from "../invocations/action-request.ts";
import {
  callFailureOf,
  isDeduplicatedByKey,
  analyzeJournal,
  UnsafeRestart,
} from "../journal/command-history.ts";
import { resolveDeployment } from "../registry/deployment-lookup.ts";
import { checkLargeNumbers } from "../values/large-numbers.ts";
import { fallbackForRemovedHandler, type RestartDeployments } from "./choose-deployments.ts";
import { planWithAllQuestions } from "./collect-questions.ts";
import { RestartInputEdit } from "./input-edit.ts";
import { RestartAnswers } from "./operator-choices.ts";
import { outdatedRestartOf, throwIfInputEditLost } from "./outdated-restart.ts";
import {
  restartPointError,
  requireRestartable,
  planRestartFromCommand,
  type RestartOverrides,
  type RestartEngineAccess,
} from "./restart-records.ts";
import { RestartTreePlanner, type RestartTree } from "./restart-tree.ts";
import { CALL_DEPTH_MAX } from "./step-decisions.ts";

const HOW_TO_ANSWER =
  "Nothing was changed. Answer each question with --keep STEP or --rerun STEP, or all of them with --others keep|rerun. " +
  "If error handling has reversed a step, add --undone STEP. " +
  "If a step after the failure was a fallback for the failed step, --keep the failed step. " +
  "Alternatively, holdfast invocations restart <id> --from <n> keeps the journal up to that command and repeats the rest.";
const HOW_TO_REPLAY =
  "Nothing was changed. Start or register code that can replay the kept work, and select it with --on DEPLOYMENT. " +
  "Alternatively, --from N with a command before the difference keeps less, and repeats everything after that command.";
const HOW_TO_REREAD =
  "Nothing was changed. If the kept results do not depend on the changed state, restart with --from failed --reread-state. " +
  "Otherwise, choose a command before the read with --from N.";

export type PreparedRestart = {
  /** Use `acceptedRestartTree`, which also checks for open questions. */
  readonly plan: RestartTree | UnsafeRestart;
  readonly changes: readonly RestartInputChange[] | undefined;
  readonly choices: RestartAnswers;
  /** Set if no deployment can replay the kept work of the invocation or of a callee. */
  readonly incompatibility?: UnsafeRestart | undefined;
};

/** Returns the plan, or the response if there is nothing to do. Throws if no choice can make the restart possible. */
export function* prepareRestart(
  engine: RestartEngineAccess,
  id: string,
  request: ActionRequest,
  { deployments, isCallee }: { readonly deployments: RestartDeployments; readonly isCallee: boolean },
): PausableWork<PreparedRestart | InvocationActionResponse> {
  const { tables } = engine;
  const found = tables.invocations.get(id);
  if (found === undefined) throw new HoldfastError("invocation-not-found", { invocationId: id });
  const original = restartOriginal(tables, found);
  const done = restartedBefore(tables, original, request);
  if (done !== undefined) return { ...done, id };
  const requested = resolveDeployment(tables, original, request.deployment ?? "latest");
  const row = typeof request.fromCommand === "string" ? toContinue(tables, original, request) : original;
  const mayKeepWork = (request.fromCommand ?? 0) !== 0 || request.result !== undefined;
  const fallback =
    request.deployment === undefined && mayKeepWork
      ? (deployments.fallbackOf(row.id) ?? fallbackForRemovedHandler(tables, row, requested ?? ""))
      : undefined;
  const deployment = fallback ?? requested;
  requireRestartable(tables, row, deployment);
  const edit = RestartInputEdit.of(tables, row, request, deployment, original);
  if (edit === undefined && typeof request.fromCommand === "string" && request.repeat !== true)
    throwIfInputEditLost(row);
  if (request.rereadState === true && typeof request.fromCommand !== "string")
    throw invalidRequest('"rereadState" requires a restart from the failed step (--from failed)', {
      field: "rereadState",
    });
  const choices = new RestartAnswers(request, request.fromCommand === "all-failed", row.id);
  const planned = yield* planWithAllQuestions((answers) => {
    // The caller's partition plans the call to this invocation, and that call runs again.
    answers.runsRecordedWork = isCallee;
    return planRestart(engine, row, request, { deployment, edit, choices: answers }, deployments);
  }, choices);
  return { ...planned, changes: edit?.changes };
}

/** Throws if the restart is rejected. Open questions take precedence, because their answers can remove another reason. */
export function acceptedRestartTree({ plan, choices, incompatibility }: PreparedRestart): RestartTree {
  const { rootId: invocationId, questions, questionCount, summary: reason } = choices;
  if (reason === undefined) {
    if (incompatibility !== undefined) {
      const details = { invocationId, reason: incompatibility.message };
      const message = `Invocation "${invocationId}" cannot be restarted, because ${details.reason}`;
      throw new HoldfastError("restart-unsafe", details, { message, hint: HOW_TO_REPLAY });
    }
    if (!(plan instanceof UnsafeRestart)) return plan;
    const { message, failedCallee } = plan;
    throw new HoldfastError("restart-unsafe", {
      invocationId,
      reason: message,
      ...(failedCallee && { failedCallee }),
    });
  }
  throw new HoldfastError(
    "restart-unsafe",
    { invocationId, reason, questions, questionCount, table: choices.table.build() },
    {
      message: `Restarting "${invocationId}" needs a choice: ${reason}`,
      hint: questions[0]?.kind === "state-changed" ? HOW_TO_REREAD : HOW_TO_ANSWER,
    },
  );
}

function* planRestart(
  engine: RestartEngineAccess,
  row: Readonly<Invocation>,
  { fromCommand = 0, result, repeat }: ActionRequest,
  how: RestartOverrides & { readonly choices: RestartAnswers },
  deployments: RestartDeployments,
): PausableWork<RestartTree> {
  const planner = new RestartTreePlanner(engine, how.choices, deployments);
  if (result !== undefined) {
    const { json, oversized } = toEncodedValue(result.value);
    const edited = { kind: "value", value: json } as const;
    const command =
      "command" in result ? result.command : yield* commandNamed(engine.tables, row, result.step);
    if (oversized.length > 0) {
      const { steps } = yield* analyzeJournal(engine.tables, row);
      const replaced = steps.find(({ index }) => index === command)?.value;
      checkLargeNumbers(engine.tables, row.target.service, oversized, [replaced]);
    }
    return yield* planner.planCallees(
      yield* planRestartFromCommand(engine, row, { ...how, fromCommand: command, result: edited }),
    );
  }
  if (typeof fromCommand === "number")
    return yield* planner.planCallees(yield* planRestartFromCommand(engine, row, { ...how, fromCommand }));
  if (callFailureOf(row) === undefined) throw restartPointError(row.id, "its failed step", "it did not fail");
  if (repeat !== true) yield* rejectSuperseded(engine, row);
  const earlier = repeat === true || outdatedRestartOf(row) !== undefined ? undefined : latestRestartId(row);
  if (earlier !== undefined && engine.tables.invocations.get(earlier) === undefined) {
    const reason = `its restart ${earlier} is no longer retained, and may have done the remaining work`;
    const subject = { invocationId: row.id, commandIndex: 0, name: "earlier restart" };
    how.choices.ask(subject, "cannot-keep", reason, ["rerun"]);
  }
  return yield* planner.plan(row, how);
}

/** Throws if the restart of a caller has called the handler again, and so continues the work of this invocation. */
function* rejectSuperseded({ tables }: RestartEngineAccess, row: Readonly<Invocation>): PausableWork<void> {
  for (
    let callee = row, depth = 0;
    callee.source.kind === "invocation" && !isDeduplicatedByKey(callee) && depth < CALL_DEPTH_MAX;
    depth++
  ) {
    const { id, source } = callee;
    const caller = tables.invocations.get(source.id);
    if (caller === undefined || callFailureOf(caller) === undefined) return;
    const restart = newestSuccessor(tables, caller);
    const call = (yield* analyzeJournal(tables, caller)).steps.find((step) => step.callee === id);
    if (call?.command.type !== MessageType.Call) return;
    callee = caller;
    if (restart.id === caller.id) continue;
    if (
      restart.inherited?.seedId === undefined ||
      restart.journalLength === 0 ||
      partialJournalKind(restart) !== undefined
    )
      return;
    const calls = [...(yield* analyzeJournal(tables, restart)).steps, ...restart.inherited.calls];
    if (calls.some((each) => each.callee === id)) return;
    throw new UnsafeRestart(`its caller was restarted as ${restart.id}, which continues its work`);
  }
}

function* commandNamed(tables: Tables, row: Readonly<Invocation>, name: string): PausableWork<number> {
  const [only, other] = (yield* analyzeJournal(tables, row)).steps.filter(
    ({ command }) => command.name === name,
  );
  if (only !== undefined && other === undefined) return only.index;
  const reason = only === undefined ? "it has no step with this name" : "several of its steps have this name";
  throw restartPointError(row.id, `step \`${truncateForList(name)}\``, reason);
}

/**
 * Returns an "unchanged" response if an earlier restart is in flight or has succeeded. Throws if the request edits the input
 * and the earlier restart has a different input, because the edit would be silently lost.
 */
function restartedBefore(
  tables: Tables,
  row: Readonly<Invocation>,
  request: ActionRequest,
): InvocationActionResponse | undefined {
  if (typeof request.fromCommand !== "string") return undefined;
  const newest = toContinue(tables, row, request);
  if (newest === row || callFailureOf(newest) !== undefined) return undefined;
  if (RestartInputEdit.of(tables, newest, request, undefined, row) !== undefined)
    throw new HoldfastError(
      "restart-unsupported",
      {
        invocationId: row.id,
        reason: `it was already restarted as ${newest.id} with a different input`,
      },
      {
        hint: "Nothing was changed. Inspect that invocation: an edit does not correct work that is already done.",
      },
    );
  const reason = "the invocation was already restarted";
  return { id: row.id, action: "restart", outcome: "unchanged", newInvocationId: newest.id, reason };
}

/**
 * Returns the invocation that a restart from the failed step applies to. This is normally the newest restart, so that a
 * repeated request does not run the remaining work twice.
 */
function toContinue(tables: Tables, row: Readonly<Invocation>, request: ActionRequest): Readonly<Invocation> {
  return request.repeat === true || row.target.kind === "run" ? row : newestSuccessor(tables, row);
}
