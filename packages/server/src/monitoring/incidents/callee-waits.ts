/** Finds failed invocations that have been waiting for their cancelled callees for a long time. */

import { calleeWaitOf } from "@holdfast/engine";
import { MINUTE, formatDuration } from "@holdfast/protocol";

import { formatHandler, consoleHref, type Finding, type HandlerName } from "./finding.ts";
import type { ScannedCall, InvocationScan } from "./invocation-scan.ts";
import { inspectCallLink, suggestPage } from "./suggested-actions.ts";

const LONG_MS = 10 * MINUTE;
const STATUSES = ["running", "suspended"] as const;

type Waiting = ScannedCall & { readonly since: number; readonly callee: string; readonly runsUndo: boolean };

export async function findCancelledCalleeWaits(scan: InvocationScan): Promise<Finding[]> {
  const before = scan.now - LONG_MS;
  const findings: Finding[] = [];
  for (const [handler, limit] of scan.handlers(({ reason }) => reason === "callees")) {
    const waiting: Waiting[] = [];
    const query = { ...handler, status: STATUSES, reason: ["callees"], createdBefore: before } as const;
    for await (const row of scan.rows(query, limit)) {
      const { since = scan.now, calls = 0, failure } = calleeWaitOf(row) ?? {};
      if (calls === 0 || since > before) continue;
      const callee = [...row.open.values()].find(({ kind }) => kind === "call")?.detail ?? "";
      waiting.push({ ...scan.summarize(row), since, callee, runsUndo: failure === undefined });
    }
    const [longest] = waiting.toSorted((a, b) => a.since - b.since);
    if (longest !== undefined) findings.push(await findingOf(scan, handler, longest, waiting));
  }
  return findings;
}

async function findingOf(
  scan: InvocationScan,
  of: HandlerName,
  { id, since, callee, runsUndo }: Waiting,
  all: readonly Waiting[],
): Promise<Finding> {
  const { who, behind, queued: _queued, ...hit } = await scan.impactOf(all, { ...of, reason: "callees" });
  const page = consoleHref(["invocations", id]);
  return {
    identity: `callees ${formatHandler(of)}`,
    kind: "callees",
    severity: "ticket",
    ...of,
    since,
    title: `${formatHandler(of)} has been waiting for cancelled callees for ${formatDuration(scan.now - since, 2)}`,
    impact: who + behind,
    cause: `${id} failed or was cancelled, and its callee ${callee} has not ended`,
    outlook: runsUndo
      ? "The undo steps run and the key is released when the callees have ended"
      : "The key is released when the callees have ended. No undo steps run, because the handler is not retried",
    ...hit,
    ...(all.length === 1 && { page }),
    actions: [
      inspectCallLink("Inspect the callee", callee),
      {
        ...suggestPage(
          runsUndo ? "Stop waiting and run the undo steps" : "Stop waiting",
          page,
          "invocations",
          "abandon-calls",
          id,
        ),
        caution: `The callees can still have effects ${runsUndo ? "after the undo steps, and " : ""}during the next call to the same key.`,
      },
    ],
  };
}
