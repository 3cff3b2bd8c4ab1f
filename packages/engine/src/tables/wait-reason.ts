/**
 * Classifies what an invocation is waiting for. The store counts and searches by this reason, so it must depend only on the
 * row. The exception is `currentWaitReason`, which also depends on which deployments are reachable.
 */
import { FIRST_AWAKEABLE_INDEX, type WaitReason } from "@holdfast/protocol";

import type { AwaitedIds, Invocation, InvocationStatus, OpenCommand } from "../rows.ts";

/** The reason for each status, where the status alone determines it. */
const REASON_OF_STATUS: Readonly<Record<InvocationStatus, WaitReason | "" | undefined>> = {
  scheduled: "scheduled",
  queued: "key",
  ready: "limit",
  running: undefined,
  "backing-off": "retry",
  suspended: undefined,
  paused: "paused",
  completed: "",
};

/**
 * Returns the wait reason, or "" if the invocation has completed. For a running invocation, `awaiting` lists the operations
 * that the handler has reported waiting for. Without such a report, the handler is assumed to be waiting for its most
 * recently started operation.
 */
export function deriveWaitReason(
  row: Readonly<Invocation>,
  awaiting: AwaitedIds | undefined = row.awaiting,
): WaitReason | "" {
  return REASON_OF_STATUS[row.status] ?? reasonOfWait(row, awaiting);
}

function reasonOfWait(
  { open, status, extras }: Readonly<Invocation>,
  awaiting: AwaitedIds | undefined,
): WaitReason {
  if (extras?.ending?.failure !== undefined || (extras?.ending?.calls ?? 0) > 0) return "callees";
  let first: OpenCommand | undefined;
  if (awaiting === undefined) for (const operation of open.values()) first = newerOperation(first, operation);
  else for (const id of awaiting.completions) first = newerOperation(first, open.get(id));
  // A sleep that is awaited together with a signal is treated as the signal's timeout.
  if (first !== undefined && first.kind !== "sleep") return reasonOfOperation(first);
  if (awaiting?.signals.some((index) => index >= FIRST_AWAKEABLE_INDEX) === true) return "decision";
  if ((awaiting?.namedSignals.length ?? 0) > 0) return "signal";
  return first !== undefined ? "timer" : status === "running" ? "running" : "signal";
}

/**
 * Returns the newer operation. On a tie it prefers the one that is not a sleep, because the sleep is that operation's
 * timeout.
 */
function newerOperation(
  known: OpenCommand | undefined,
  other: OpenCommand | undefined,
): OpenCommand | undefined {
  if (known === undefined || other === undefined) return known ?? other;
  if (other.since !== known.since) return other.since > known.since ? other : known;
  return known.kind === "sleep" ? other : known;
}

function reasonOfOperation({ kind, failures }: OpenCommand): WaitReason {
  switch (kind) {
    case "promise":
    case "event":
      return "decision";
    case "call":
    case "attach":
    case "remote":
    case "end-calls":
      return "call";
    case "sleep":
      return "timer";
    case "run":
      return failures > 0 ? "retry" : "running";
  }
}

/** Returns the reason from an invocation's columns, or "no-process" if the invocation needs a deployment that is unreachable. */
export function currentWaitReason(
  { status, deployment, reason }: Readonly<Record<"status" | "deployment" | "reason", string>>,
  reachable: readonly string[],
): string {
  const needsDeployment = status === "running" || status === "backing-off";
  return needsDeployment && !reachable.includes(deployment) ? ("no-process" satisfies WaitReason) : reason;
}
