/** Finds the invocations that a repair selects, and reads from each one's row what it needs. */

import {
  findCurrentFailure,
  findPauseRules,
  findSupersedingRestartId,
  firstOfRestarts,
  hashText,
  hasUnstoredResult,
  type Invocation,
  lastAttemptFailure,
  needsAttention,
  newestSuccessor,
  openCommitQuestion,
  originalOfRestart,
  previewAdminAction,
  type Tables,
  toObjectRowKey,
  isPausedByOperator,
} from "@holdfast/engine";
import {
  cliCommandText,
  type FailureKind,
  formatLimitPattern,
  MessageType,
  OPEN_STATUSES,
  type RepairOmission,
  type RepairWork,
} from "@holdfast/protocol";

import { failureKindOf, truncateForList } from "../../../base/index.ts";
import { callAllPartitions, type EngineAccess, type Rpc, rpcToOwners } from "../../../runtime/index.ts";
import { resumeRecord } from "../actions/invocation-actions.ts";
import type { RepairScope } from "../bulk/bulk-job.ts";
import { isDeploymentRolledBack } from "../history/release-health.ts";
import { matchingCalls } from "../invocations/invocation-search.ts";
import { describeExclusion } from "../restart/bulk-exclusions.ts";
import { pendingEventQuestion } from "../restart/event-question.ts";
import {
  type CaseQuestion,
  olderDeploymentQuestion,
  pausedRestartQuestion,
  type QuestionSubject,
  type ResumeDoubt,
  resumeQuestion,
  rolledBackQuestion,
} from "./repair-questions.ts";
import { mayStopAtLock } from "./state-check.ts";

export type CaseOmission = Pick<RepairOmission, "kind" | "reason" | "command">;

/** The invocation that now does the work of a selected one: its newest restart, or the invocation itself. */
export type RepairCase = QuestionSubject & {
  readonly id: string;
  readonly key: string;
  /** A hash of the object key whose lock the invocation needs. */
  readonly lock: number | undefined;
  readonly state: RepairWork["action"] | "in-flight" | "succeeded";
  readonly isRestart: boolean;
  readonly mayStopAtLock: boolean;
  /** The time at which it failed or paused. */
  readonly at: number;
  readonly error: string;
  readonly failure: FailureKind | undefined;
  readonly needsAttention: boolean;
  /** Set if a repair must leave it, regardless of any answer. */
  readonly omission: CaseOmission | undefined;
  /** The questions that precede a resumption. */
  readonly questions: readonly CaseQuestion[];
  /** Set if the first question concerns an event. It is the name under which the answer is stored. */
  readonly eventQuestion: string | undefined;
  /** The calls that it is waiting for. */
  readonly callees: readonly string[];
};

/** The number of invocations that are read with one request. */
const BATCH = 200;

export function readRepairCase(tables: Tables, id: string): RepairCase | undefined {
  const selected = tables.invocations.get(id);
  if (selected === undefined) return undefined;
  const row = newestSuccessor(tables, selected);
  const { target, status } = row;
  const state = stateOf(row);
  const current = findCurrentFailure(row, () => tables.journalFromEnd(row));
  const handler = `${target.service}/${target.handler}`;
  const subject = {
    handler,
    round: restartCount(tables, row) + (status === "completed" ? 0 : resumeCount(row)),
  };
  const event = pendingEventQuestion(row);
  const resumes = state === "resume" || state === "retry";
  const doubt = resumes ? resumeDoubtOf(tables, row) : undefined;
  const open = [...row.open.values()];
  const openSteps = open.filter(({ kind }) => kind === "run").map(({ detail }) => detail);
  // A step whose result is omitted is no longer open.
  const related = doubt === "unstored-result" ? (row.lastFailure?.relatedCommandName ?? "") : "";
  const steps = related === "" || openSteps.includes(related) ? openSteps : [related];
  const pauseQuestion =
    event === undefined
      ? doubt && resumeQuestion(subject, doubt, [...new Set(steps)].sort().join("` or `"))
      : pausedRestartQuestion(subject, event.row);
  const codeQuestion = resumes
    ? deploymentQuestionOf(tables, row, subject, pauseQuestion !== undefined)
    : undefined;
  return {
    ...subject,
    id: row.id,
    key: target.key,
    lock: target.kind === "exclusive" ? hashText(toObjectRowKey(target)) : undefined,
    state,
    isRestart: firstOfRestarts(tables, row) !== row,
    mayStopAtLock: mayStopAtLock(row),
    at: failureTime(row),
    error: truncateForList([current?.where, current?.message].filter(Boolean).join(": ")),
    failure: current && failureKindOf(row, current),
    needsAttention: state === "restart" && needsAttention(tables, row),
    omission: omissionOf(tables, row) ?? (resumes ? resumeRejectionOf(tables, row) : undefined),
    questions: [pauseQuestion, codeQuestion].filter((question) => question !== undefined),
    eventQuestion: event?.question.name,
    callees: open.filter(({ kind }) => kind === "call").map(({ detail }) => detail),
  };
}

function stateOf({ status, result }: Readonly<Invocation>): RepairCase["state"] {
  if (status === "completed") return result?.kind === "failure" ? "restart" : "succeeded";
  return status === "paused" ? "resume" : status === "backing-off" ? "retry" : "in-flight";
}

function failureTime(row: Readonly<Invocation>): number {
  if (row.status === "completed") return row.completedAt;
  const pause = row.status === "paused" ? row.events.findLast(({ kind }) => kind === "paused") : undefined;
  return pause?.at ?? row.modifiedAt;
}

function restartCount(tables: Tables, row: Readonly<Invocation>): number {
  let count = 0;
  for (let each = originalOfRestart(tables, row); each !== undefined; each = originalOfRestart(tables, each))
    count += 1;
  return count;
}

function resumeCount({ events, journalLength }: Readonly<Invocation>): number {
  return events.filter(({ kind, afterEntry }) => kind === "resumed" && afterEntry === journalLength).length;
}

function resumeDoubtOf(tables: Tables, row: Readonly<Invocation>): ResumeDoubt | undefined {
  if (hasUnstoredResult(row)) return "unstored-result";
  if (staysPausedAfterManualStep(tables, row)) return "manual-step";
  const event =
    row.status === "paused" ? row.events.findLast(({ kind }) => kind === "paused") : lastAttemptFailure(row);
  return event?.code === "crash-loop" || event?.code === "journal-mismatch" ? event.code : undefined;
}

/** `isExplained` is true if another question concerns the cause of the pause. */
function deploymentQuestionOf(
  tables: Tables,
  row: Readonly<Invocation>,
  subject: QuestionSubject,
  isExplained: boolean,
): CaseQuestion | undefined {
  const record = resumeRecord(tables, row);
  // Without a deployment in the record, the invocation is free to start on the current one.
  const deployment = record.kind === "resume" ? record.deployment : undefined;
  if (deployment === undefined) return undefined;
  const { service } = row.target;
  if (isDeploymentRolledBack(tables, service, deployment)) return rolledBackQuestion(subject, deployment);
  const current = tables.service(service)?.deployment ?? deployment;
  const isStuck = current !== deployment && !isExplained && resumeCount(row) > 0;
  return isStuck ? olderDeploymentQuestion(subject, deployment) : undefined;
}

function omissionOf(tables: Tables, row: Readonly<Invocation>): CaseOmission | undefined {
  if (openCommitQuestion(row) !== undefined)
    return {
      kind: "manual",
      reason: "its transaction may have been committed before a restore, so it needs resolve-commit",
      command: cliCommandText("invocations", "describe", row.id),
    };
  if (isPausedByOperator(row))
    return {
      kind: "paused",
      reason: "an operator has paused it",
      command: cliCommandText("invocations", "resume", row.id),
    };
  const other = row.status === "completed" ? undefined : findSupersedingRestartId(tables, row);
  if (other !== undefined)
    return {
      kind: "manual",
      reason: describeExclusion({ kind: "restarted-again", by: other }),
      command: cliCommandText("invocations", "describe", other),
    };
  const [rule] = findPauseRules(tables, row.target);
  if (rule === undefined) return undefined;
  const name = formatLimitPattern(rule.pattern);
  const isScope = name === rule.pattern;
  const target = isScope ? name : name.replace(/^([^/]+)\/\*$/, "$1");
  return {
    kind: "paused",
    reason: `an operator has paused ${isScope ? "the scope " : ""}${truncateForList(target)}`,
    command: cliCommandText("services", "resume", isScope ? `--scope=${target}` : target),
  };
}

function resumeRejectionOf(tables: Tables, row: Readonly<Invocation>): CaseOmission | undefined {
  const outcome = previewAdminAction(tables, resumeRecord(tables, row));
  if (outcome.ok) return undefined;
  return {
    kind: "manual",
    reason: `it can resume only on another deployment, with --on. ${outcome.message}`,
    command: cliCommandText("invocations", "describe", row.id),
  };
}

/** Returns true if an operator has supplied the result of a step during this pause, while other steps were open. */
function staysPausedAfterManualStep(tables: Tables, row: Readonly<Invocation>): boolean {
  if (row.status !== "paused") return false;
  const pause = row.events.findLast(({ kind }) => kind === "paused");
  let index = row.journalLength;
  for (const { type, cause } of tables.journalFromEnd(row)) {
    if (--index < (pause?.afterEntry ?? Infinity)) break;
    if (type === MessageType.RunCompletion && cause === "admin") return true;
  }
  return false;
}

function isSelected(row: Readonly<Invocation>, scope: RepairScope): boolean {
  const { since = 0, until = Infinity } = scope;
  const isNamed = (["service", "handler", "key"] as const).every(
    (name) => scope[name] === undefined || scope[name] === row.target[name],
  );
  const at = failureTime(row);
  const state = stateOf(row);
  // An invocation that is in flight can keep failing after the period, or wait for a callee that does.
  const firstAt = state === "retry" || state === "in-flight" ? row.createdAt : at;
  return isNamed && (at >= since || state === "in-flight") && firstAt <= until;
}

/** IDs and keys name pieces of work, so they include the calls that this work is waiting for. */
function followsCallees({ ids, key }: RepairScope): boolean {
  return ids !== undefined || key !== undefined;
}

export const FIND_REPAIR_CASES_RPC: Rpc<RepairScope, readonly string[]> = {
  name: "admin.repair-matches",
  async run(engine, scope) {
    const { tables } = engine;
    const { since = 0, until: _, ...names } = scope;
    // The calls that a paused service holds are ready. A repair leaves them, but must say so.
    const stopped = [
      "paused",
      "backing-off",
      ...(tables.limits.hasPauses ? ["ready" as const] : []),
    ] as const;
    const failed = { status: ["completed"], result: "failure", completedAfter: since - 1 } as const;
    const open = { status: followsCallees(scope) ? OPEN_STATUSES : stopped };
    const found: string[] = [];
    for (const conditions of scope.ids === undefined ? [open, failed] : [{}])
      for await (const matches of matchingCalls(engine, { ...names, ...conditions }))
        for (const { id } of matches) {
          await engine.pause();
          const row = tables.invocations.get(id);
          if (row !== undefined && isSelected(row, scope)) found.push(id);
        }
    return found;
  },
};

export const READ_REPAIR_CASES_RPC: Rpc<
  { readonly ids: readonly string[] },
  ReadonlyMap<string, RepairCase | undefined>
> = {
  name: "admin.repair-cases",
  async run(engine, { ids }) {
    const cases = new Map<string, RepairCase | undefined>();
    for (const id of ids) {
      await engine.pause("urgent");
      cases.set(id, readRepairCase(engine.tables, id));
    }
    return cases;
  },
};

/** Returns each case once, although a failure and its restarts may all be selected. */
export async function findRepairCases(engine: EngineAccess, scope: RepairScope): Promise<RepairCase[]> {
  const seen = new Set((await callAllPartitions(engine, FIND_REPAIR_CASES_RPC, scope)).flat());
  const queue = [...seen];
  const cases = new Map<string, RepairCase>();
  for (let next = 0; next < queue.length;) {
    const batch = queue.slice(next, next + BATCH);
    next += batch.length;
    for (const found of (await rpcToOwners(engine, batch, READ_REPAIR_CASES_RPC, {})).values()) {
      if (found === undefined) continue;
      cases.set(found.id, found);
      for (const callee of followsCallees(scope) ? found.callees : [])
        if (seen.size < seen.add(callee).size) queue.push(callee);
    }
  }
  return [...cases.values()];
}
