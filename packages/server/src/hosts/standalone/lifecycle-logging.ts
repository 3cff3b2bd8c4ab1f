/** Writes the log lines for server lifecycle events, operator actions and failed attempts. */

import {
  HOLDFAST_VERSION,
  auditActionText,
  errorCatalogue,
  formatDuration,
  isErrorCode,
  maskMessageValues,
} from "@holdfast/protocol";

import { type OperatorLogEntry, serverProblemKey } from "../../admin/index.ts";
import {
  UNSUPPRESSED_LOG_GROUP,
  type ServerLog,
  type ServerProblem,
  truncateForLog,
} from "../../base/index.ts";
import type { ClusterMemberState } from "../../cluster/index.ts";
import type { FailureLogEntry, AttemptFailureSink, PauseAdvice, RecoveryStats } from "../../runtime/index.ts";
import { problemEndLabel } from "./problem-log.ts";

export function logServerStarted(
  log: ServerLog,
  details: RecoveryStats & {
    readonly ms: number;
    /** True if the previous run crashed. Undefined in a cluster, where another server might have continued the work. */
    readonly wasCrash?: boolean;
    readonly ingressUrl: string;
    readonly adminUrl: string;
    readonly data: string;
  },
): void {
  const { wasCrash, isPassive, records, continued, ingressUrl, adminUrl } = details;
  const version = HOLDFAST_VERSION;
  const ms = Math.round(details.ms);
  const found =
    records + continued === 0
      ? ""
      : `. Replayed ${records} ${records === 1 ? "record" : "records"} since the last checkpoint and resumed ${continued} running ${continued === 1 ? "invocation" : "invocations"}`;
  const message =
    `Holdfast ${version} is ${isPassive === true ? "passive" : "ready"}${wasCrash === true ? " after a crash" : ""} (started in ${formatDuration(ms, 1)}): ` +
    `ingress ${ingressUrl}, admin ${adminUrl}${found}${isPassive === true ? ". It only serves reads until you run holdfast activate" : ""}`;
  log.write("info", "started", message, { version, pid: process.pid, ...details, ms });
}

/** Returns a listener that logs a line when the leader changes and when the shared log becomes reachable again. */
export function roleChangeLogger(log: ServerLog): (state: ClusterMemberState) => void {
  let known = "";
  let wasFailing = false;
  return ({ role, leader, epoch, trouble }) => {
    // There is briefly no leader during a leader change.
    if (role === "starting" || leader === undefined) return;
    const isLeading = role === "leading";
    const now = `${role} ${leader.name} ${epoch}`;
    const isOver = wasFailing && trouble === undefined;
    wasFailing = trouble !== undefined;
    if (now === known && !isOver) return;
    known = now;
    const who = isLeading
      ? "This server is now the leader"
      : `${leader.name} is now the leader, and this server is a follower`;
    const message = isOver ? `The shared log is reachable again. ${who}` : who;
    log.write("info", "cluster", message, { role, leader: leader.name, epoch }, UNSUPPRESSED_LOG_GROUP);
  };
}

/** Logs the start or the end of a problem. `lastedMs` is its duration if it has ended. */
export function logServerProblem(log: ServerLog, problem: ServerProblem, lastedMs: number | undefined): void {
  const { code, message, deployment, certificate } = problem;
  const fields = { code, deployment, certificate };
  const group = serverProblemKey(problem);
  if (lastedMs === undefined)
    log.write(code === "failed" ? "error" : "warn", "problem", message, fields, group);
  else
    log.write(
      "info",
      "problem-over",
      `${problemEndLabel(problem)} after ${formatDuration(lastedMs, 1)}: ${message}`,
      fields,
      group,
    );
}

export function logAdminAction(log: ServerLog, entry: OperatorLogEntry): void {
  const { from, outcome, reason, filter } = entry;
  const isDone = outcome === "done";
  // Suppress repeats of rejected actions, because any client can send any number of them. Log every completed action,
  // because operators need the ID of each affected invocation.
  const group = isDone || filter !== undefined ? UNSUPPRESSED_LOG_GROUP : `${from} ${outcome}`;
  const why = reason === undefined ? "" : `, reason: ${reason}`;
  log.write("info", "operator", `${operatorText(entry)}${isDone ? "" : ` (${outcome})`}${why}`, entry, group);
}

function operatorText(entry: OperatorLogEntry): string {
  const { name, role, from, action, target, invocationId, outcome, filter, done, refused, leftOut } = entry;
  const person = name === undefined ? undefined : `${name} (${role})`;
  const who = from === undefined ? "The server process" : `${person ?? "An operator"} at ${from}`;
  if (filter !== undefined)
    return `${who} ran a bulk ${action} on invocations matching ${filter}: ${done} changed, ${refused} rejected, ${leftOut} skipped`;
  if (!isErrorCode(outcome)) {
    const parts = [who, auditActionText(action), target, invocationId && `(${invocationId})`];
    return parts.filter((part) => part !== undefined).join(" ");
  }
  // After a server error such as `outcome-unknown`, the change may have been applied.
  const verb = errorCatalogue[outcome].status < 500 ? "rejected" : "returned an error for";
  // A client without a valid token is not an operator.
  const client = person === undefined || from === undefined ? from : `${person} at ${from}`;
  return `The admin API ${verb} the request ${action} from ${client ?? "the server process"}`;
}

const HOW_TO_SERVE =
  "Export it from the file that holdfast dev runs, or register its deployment: holdfast deployments register <url>";

/** The invocation's id completes each text. */
const PAUSE_TEXTS: Readonly<Record<PauseAdvice, string>> = {
  "complete-step":
    "Supply the step's result with complete-step. For details, run: holdfast invocations describe",
  "read-error": "For details, run: holdfast invocations describe",
  "resolve-commit":
    "Answer its question with resolve-commit. For details, run: holdfast invocations describe",
  resume: "To resume, run: holdfast invocations resume",
};

/** Writes a line to the server log for each failed attempt and each failed step. */
export function attemptFailureLogger(log: ServerLog): AttemptFailureSink {
  return {
    write(failure) {
      const { invocation, attempt, by, code, step, executions, nextTryMs, pauseAdvice } = failure;
      const { id, target } = invocation;
      const { service, handler, key } = target;
      const address = key === "" ? `${service}/${handler}` : `${service}/${truncateForLog(key)}/${handler}`;
      const reason = truncateForLog(failure.message);
      const hint = code === "service-not-found" ? `. ${HOW_TO_SERVE}` : "";
      const advice = pauseAdvice && `${PAUSE_TEXTS[pauseAdvice]} ${id}`;
      const next = advice === undefined ? describeRetry(nextTryMs) : `paused. ${advice}`;
      // A pause must not be suppressed as a repeat of the failures that led to it.
      const phase = invocation.status === "paused" ? "paused" : "failed";
      log.write(
        nextTryMs === undefined ? "error" : "warn",
        executions === undefined ? "attempt-failed" : "step-failed",
        `[${address} ${id}] ${describeFailure(failure, reason)}: ${reason.replace(/(?<!\.)\.$/, "")}${hint}; ${next}`,
        {
          invocation: id,
          service,
          handler,
          ...(key === "" ? {} : { key }),
          attempt,
          ...(step === "" ? {} : { step }),
          ...(executions === undefined ? {} : { executions }),
          error: code,
          by,
          reason,
          status: invocation.status,
          nextTryMs,
          ...(advice === undefined ? {} : { advice }),
        },
        // Group by deployment. While a handler process is down, all of its invocations fail for the same reason.
        by === "connection"
          ? `${phase} connection ${invocation.deployment}`
          : `${phase} ${service}/${handler} ${code} ${maskMessageValues(`${step} ${reason}`)}`,
      );
    },
  };
}

function describeFailure({ attempt, step, executions }: FailureLogEntry, reason: string): string {
  const name = JSON.stringify(truncateForLog(step));
  if (executions !== undefined) return `step ${name} failed on execution ${executions}`;
  // Messages from Holdfast's SDK already start with the step name.
  return `attempt ${attempt} failed${step === "" || reason.includes(name) ? "" : ` in step ${name}`}`;
}

function describeRetry(nextTryMs: number | undefined): string {
  if (nextTryMs === undefined) return "the invocation will not be retried";
  return nextTryMs <= 0 ? "retrying immediately" : `retrying in ${formatDuration(nextTryMs, 1)}`;
}
