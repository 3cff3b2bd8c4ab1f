/** Finds handlers that have been waiting outside `ctx` for minutes, for example for a lock or for a request that is not in a step. */

import { lastAttemptFailure } from "@holdfast/engine";
import { MINUTE, formatDuration } from "@holdfast/protocol";

import { formatHandler, consoleHref, shortenText, type Finding, type HandlerName } from "./finding.ts";
import type { IncidentCall, InvocationScan, ScannedCall } from "./invocation-scan.ts";
import { URGENT_HUNG_CALLS } from "./slow-steps.ts";
import { callListLink, inspectCallLink } from "./suggested-actions.ts";

const STUCK_MS = 2 * MINUTE;
const IDENTITY_PREFIX = "outside-ctx ";

type Stuck = ScannedCall & { readonly since: number; readonly key: string };

/**
 * `earlier` has the findings about failing calls. A call that failed before it got stuck belongs to both findings, because its error
 * no longer explains why it makes no progress. Once the abort timeout has interrupted the wait, the error does explain it, so the
 * call stays only until one of those findings sends an alert.
 */
export async function findStuckHandlers(
  scan: InvocationScan,
  earlier: readonly Finding[],
): Promise<Finding[]> {
  const waits = Map.groupBy(await scan.engine.findOutsideWaits(STUCK_MS), ({ target }) => identityOf(target));
  const alerted = new Set(
    earlier.flatMap(({ severity, callIds = [] }) => (severity === "note" ? [] : callIds)),
  );
  const findings: Finding[] = [];
  for (const [handler, limit] of scan.handlers(
    (group) =>
      group.status !== "completed" && (waits.has(identityOf(group)) || scan.known.has(identityOf(group))),
  )) {
    const identity = identityOf(handler);
    const idle = new Map(waits.get(identity)?.map(({ id, idleMs }) => [id, idleMs]));
    const known = scan.known.get(identity);
    const ids = [...new Set([...idle.keys(), ...(known?.finding.callIds ?? [])])];
    const stuck: Stuck[] = [];
    for await (const row of scan.rowsOf(ids.slice(0, limit))) {
      const idleMs = idle.get(row.id);
      const isStuck = wasAborted(row) ? !alerted.has(row.id) : idleMs !== undefined;
      if (!isStuck || identityOf(row.target) !== identity) continue;
      const since = Math.min(
        scan.now - (idleMs ?? 0),
        (wasAborted(row) ? known?.since : undefined) ?? Infinity,
      );
      stuck.push({ ...scan.summarize(row), since, key: shortenText(row.target.key) });
    }
    const [longest] = stuck.toSorted((a, b) => a.since - b.since);
    const unread = Math.max(0, idle.size - limit);
    if (longest !== undefined) findings.push(await findingOf(scan, handler, longest, stuck, unread));
  }
  return findings;
}

/** Returns true if the abort timeout ended an attempt, and the retries have made no progress. */
function wasAborted(row: IncidentCall): boolean {
  const failure = lastAttemptFailure(row);
  const isRetried = row.status === "running" || row.status === "backing-off";
  return isRetried && failure?.code === "abort-timeout" && row.lastEntryAt <= failure.at;
}

function identityOf(handler: HandlerName): string {
  return IDENTITY_PREFIX + formatHandler(handler);
}

async function findingOf(
  scan: InvocationScan,
  of: HandlerName,
  { id, since, key }: Stuck,
  stuck: readonly Stuck[],
  unread: number,
): Promise<Finding> {
  const list = { ...of, status: "running" };
  const { who, behind, queued: _queued, ...impact } = await scan.impactOf(stuck, list, unread);
  const count = stuck.length + unread;
  const keyPhrase = key === "" ? "" : ` (${count === 1 ? "" : "including "}key ${key})`;
  return {
    identity: identityOf(of),
    kind: "slow-step",
    severity: count >= URGENT_HUNG_CALLS ? "page" : "ticket",
    ...of,
    since,
    title: `${formatHandler(of)} has been waiting outside ctx for ${formatDuration(scan.now - since, 2)}`,
    impact: who + keyPhrase + behind,
    cause:
      "The handler is not waiting for a step or another ctx operation. It may be blocked by a lock, a limiter or a request outside a step",
    outlook:
      "The calls keep waiting, and a retry can block in the same place. To release a lock or limiter that an earlier attempt holds, restart the handler process. " +
      "To prevent this, acquire locks and send requests inside a step",
    ...impact,
    ...(count === 1 && { page: consoleHref(["invocations", id]) }),
    actions: [
      inspectCallLink(count === 1 ? "Inspect the call" : "Inspect the longest wait", id),
      ...(count === 1 ? [] : [callListLink("List the running calls", list)]),
    ],
  };
}
