/** Writes the log lines for server lifecycle events and operator actions. */

import { auditActionText, errorCatalogue, formatDuration, isErrorCode } from "@holdfast/protocol";

import packageJson from "../../../package.json" with { type: "json" };
import { type OperatorAction, problemKey } from "../../admin/index.ts";
import { NEVER_SUPPRESSED, type ServerLog, type ServerProblem } from "../../base/index.ts";
import type { MemberState } from "../../cluster/index.ts";
import type { Recovery } from "../../runtime/index.ts";

export function logStarted(
  log: ServerLog,
  facts: Recovery & {
    readonly ms: number;
    /** True if the previous run crashed. Undefined in a cluster, where another server might have continued the work. */
    readonly wasCrash?: boolean;
    readonly ingressUrl: string;
    readonly adminUrl: string;
    readonly data: string;
  },
): void {
  const { wasCrash, records, continued, ingressUrl, adminUrl } = facts;
  const { version } = packageJson;
  const ms = Math.round(facts.ms);
  const found =
    records + continued === 0
      ? ""
      : `. Replayed ${records} ${records === 1 ? "record" : "records"} since the last checkpoint and resumed ${continued} running ${continued === 1 ? "invocation" : "invocations"}`;
  const message =
    `Holdfast ${version} is ready${wasCrash === true ? " after a crash" : ""} (started in ${formatDuration(ms, 1)}): ` +
    `ingress ${ingressUrl}, admin ${adminUrl}${found}`;
  log.write("info", "started", message, { version, pid: process.pid, ...facts, ms });
}

/** Returns a listener that logs a line when the leader changes and when the shared log becomes reachable again. */
export function roleChangeLogger(log: ServerLog): (state: MemberState) => void {
  let known = "";
  let wasTroubled = false;
  return ({ role, leader, epoch, trouble }) => {
    // There is briefly no leader during a leader change.
    if (role === "starting" || leader === undefined) return;
    const isLeading = role === "leading";
    const now = `${role} ${leader.name} ${epoch}`;
    const isOver = wasTroubled && trouble === undefined;
    wasTroubled = trouble !== undefined;
    if (now === known && !isOver) return;
    known = now;
    const who = isLeading
      ? "This server is now the leader"
      : `${leader.name} is now the leader, and this server is a follower`;
    const message = isOver ? `The shared log is reachable again. ${who}` : who;
    log.write("info", "cluster", message, { role, leader: leader.name, epoch }, NEVER_SUPPRESSED);
  };
}

export function logStopping(log: ServerLog): void {
  log.write(
    "info",
    "stopping",
    "Stopping: waiting up to a second for in-flight requests, and flushing accepted work",
  );
}

export function logStopped(log: ServerLog): void {
  log.write("info", "stopped", "Stopped");
}

/** Logs the start or the resolution of a problem. `lastedMs` is its duration if it has been resolved. */
export function logProblem(log: ServerLog, problem: ServerProblem, lastedMs: number | undefined): void {
  const { code, message, deployment, certificate } = problem;
  const fields = { code, deployment, certificate };
  const group = problemKey(problem);
  if (lastedMs === undefined)
    log.write(code === "failed" ? "error" : "warn", "problem", message, fields, group);
  else
    log.write(
      "info",
      "problem-over",
      `Resolved after ${formatDuration(lastedMs, 1)}: ${message}`,
      fields,
      group,
    );
}

export function logOperator(log: ServerLog, did: OperatorAction): void {
  const { from, outcome, reason, filter } = did;
  const isDone = outcome === "done";
  // Suppress repeats of rejected actions, because any client can send any number of them. Log every completed action,
  // because operators need the ID of each affected invocation.
  const group = isDone || filter !== undefined ? NEVER_SUPPRESSED : `${from} ${outcome}`;
  const why = reason === undefined ? "" : `, reason: ${reason}`;
  log.write("info", "operator", `${operatorText(did)}${isDone ? "" : ` (${outcome})`}${why}`, did, group);
}

function operatorText(did: OperatorAction): string {
  const { name, role, from, action, target, invocationId, outcome, filter, done, refused, leftOut } = did;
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
