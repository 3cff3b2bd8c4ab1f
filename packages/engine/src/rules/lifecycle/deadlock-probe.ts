/**
 * Finds out whether a cancelled callee is waiting for its failed caller through other partitions. A *probe* is a depth-first
 * search that travels as a message and carries its whole state, so it leaves nothing behind in the tables.
 */

import type { Task } from "../../deferred-task-rows.ts";
import type { DeadlockProbeMessage } from "../../partition-rows.ts";
import type { Invocation } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";
import { pendingCallCompletionIds } from "../calls/call-cancellation-modes.ts";
import { needsLock, blockerIds } from "../calls/wait-chain-search.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { rejectFullOutbox, sendToPartition } from "../partitions/partition-outbox.ts";
import { isUnackedRemoteCall } from "../partitions/remote-tasks.ts";
import { detachCancelledCall } from "./detach-cancelled-call.ts";

/** The number of invocations after which a probe is abandoned. */
const VISITS_MAX = 1_000;
/** A probe follows only the oldest waits of an invocation. Later probes see the others, once those waits have ended. */
const WAITS_MAX = 32;

/** Returns a `probe` task for each call of a failed invocation. */
export function deadlockProbeTasks(tables: Tables, row: Readonly<Invocation>): Task[] {
  // If only a cancelled call leads to the invocation, no probe can succeed. See `nextProbeTargets`.
  const hasOtherWaiter = row.waiters.some(({ id }) => id !== row.source.id);
  if (row.extras?.cancelReason === "caller" && !hasOtherWaiter && row.target.kind !== "exclusive") return [];
  return pendingCallCompletionIds(tables, row).flatMap((number): Task | [] => {
    const call = row.open.get(number);
    if (call === undefined || isUnackedRemoteCall(call)) return [];
    return { kind: "probe", subject: call.detail, source: row.id, number };
  });
}

export function startDeadlockProbe(context: ApplyContext, { subject, source, number }: Task): void {
  continueDeadlockProbe(context, {
    kind: "wait-probe",
    call: { subject, source, number },
    ahead: [subject],
    visited: [],
  });
}

export function continueDeadlockProbe(context: ApplyContext, probe: DeadlockProbeMessage): void {
  const { tables } = context;
  const { call } = probe;
  const ahead = [...probe.ahead];
  const visited = new Set(probe.visited);
  for (let id = ahead.pop(); id !== undefined && visited.size < VISITS_MAX; id = ahead.pop()) {
    if (visited.has(id)) continue;
    const owner = tables.partitions.remoteOwnerOf(id);
    if (owner !== undefined) {
      if (rejectFullOutbox(tables, owner) === undefined)
        sendToPartition(context, owner, {
          ...probe,
          ahead: [...ahead.slice(-VISITS_MAX), id],
          visited: [...visited],
        });
      return;
    }
    const row = tables.invocations.get(id);
    if (id === call.source) {
      const operation = row?.open.get(call.number);
      if (
        operation?.mode === "cancelled" &&
        operation.detail === call.subject &&
        !isUnackedRemoteCall(operation)
      )
        detachCancelledCall(context, call);
      return;
    }
    visited.add(id);
    context.budget -= 1;
    if (row !== undefined) ahead.push(...nextProbeTargets(tables, row, call.source));
  }
}

/** Omits a cancelled call to `origin`, because the probe of that call breaks the cycle closer to its start. */
function nextProbeTargets(tables: Tables, row: Readonly<Invocation>, origin: string): string[] {
  if (needsLock(row)) return blockerIds(tables, row);
  const ids: string[] = [];
  for (const { kind, mode, detail } of row.open.values()) {
    const isWait = kind === "call" || (kind === "attach" && row.extras?.ending === undefined);
    if (isWait && (mode !== "cancelled" || detail !== origin) && ids.push(detail) >= WAITS_MAX) break;
  }
  return ids;
}
