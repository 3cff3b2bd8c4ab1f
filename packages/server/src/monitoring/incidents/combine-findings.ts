/** Turns the findings of several partitions into one finding for each cause. */

import { countNoun, formatIncidentTime, type IncidentAction } from "@holdfast/protocol";

import { FAILED_UNDOS_MAX } from "../../base/index.ts";
import { mergeTopTagValues } from "./failed-undos.ts";
import { PERSISTENT_FAILURE_MS } from "./failing-call-reader.ts";
import {
  failingIncidentKey,
  type Finding,
  mergeFindings,
  isPastTenseIncident,
  compareBySeverity,
  worstSeverity,
} from "./finding.ts";
import { suggestBulkAction } from "./suggested-actions.ts";
import { transitiveWaitsOf, type WaitsById } from "./wait-cycles.ts";

/** The maximum number of calls that a combined action selects by ID. */
const IDS_MAX = 100;
/** The wait reasons that end without an operator, and those that point to a failure. */
const ENDING = new Set(["timer", "limit", "running", "scheduled"]);
const FAILING = new Set(["retry", "paused"]);

type PartitionFinding = { readonly partition: number; readonly finding: Finding };

/** `all` has the findings of each partition, in partition order. */
export function mergeIncidentFindings(all: ReadonlyArray<readonly Finding[]>): Finding[] {
  const parts = all.flatMap((findings, partition) => findings.map((finding) => ({ partition, finding })));
  const outages = Map.groupBy(
    parts.filter(({ finding: { kind, state } }) => kind === "failing" && state?.isFinal !== true),
    ({ finding }) => finding.identity,
  );
  // A partition that has only a few of an outage's calls reports them as poisoned. Much older calls have another cause.
  const identityOf = ({
    finding: { identity, kind, service = "", handler = "", since },
  }: PartitionFinding): string => {
    const failing = failingIncidentKey({ service, handler });
    const isPart = outages
      .get(failing)
      ?.some(({ finding }) => since >= finding.since - PERSISTENT_FAILURE_MS);
    return kind === "poisoned" && isPart === true ? failing : identity;
  };
  return Array.from(Map.groupBy(parts, identityOf), ([identity, same]) => combine(identity, same));
}

function combine(identity: string, parts: readonly PartitionFinding[]): Finding {
  const findings = parts
    .map(({ finding }) => finding)
    .toSorted(
      (a, b) => Number(b.identity === identity) - Number(a.identity === identity) || compareBySeverity(a, b),
    );
  const worst = findings[0] as Finding;
  const partitions = [...new Set(parts.map(({ partition }) => partition))];
  if (worst.kind === "server") {
    const where = `${partitions.length === 1 ? "Partition" : "Partitions"} ${partitions.join(", ")}`;
    return { ...worst, cause: `${where}: ${worst.cause}` };
  }
  if (findings.length === 1) return worst;
  const merged = mergeFindings(findings.map((finding) => ({ ...finding, identity })))[0] as Finding;
  const { calls, severity, since, firstFailureAt, graceMs = 0, callIds = [], causes = [] } = merged;
  const invocations = findings.flatMap((finding) => finding.invocations ?? []).slice(0, FAILED_UNDOS_MAX);
  const keys = findings
    .flatMap(({ invocationKeys = {} }) => Object.entries(invocationKeys))
    .filter(([id]) => invocations.includes(id));
  const { impact: _impact, firstFailureAt: _firstFailureAt, state: ownState, ...retained } = worst;
  const isSameState = findings.every((finding) => finding.state?.isFinal === ownState?.isFinal);
  const newestFailureAt = Math.max(...findings.map(({ state }) => state?.newestFailureAt ?? 0));
  const example = findings.find(({ impact }) => impact !== undefined)?.impact;
  const affected = findings.filter((finding) => finding.calls > 0).length;
  const verb = findings.every(isPastTenseIncident) ? "were" : "are";
  const total = `${countNoun(calls, "call")} ${verb} affected in ${countNoun(partitions.length, "partition")}`;
  return {
    ...retained,
    ...(isSameState &&
      ownState && { state: { ...ownState, ...(newestFailureAt > 0 && { newestFailureAt }) } }),
    ...(ownState?.stopped && { title: stoppedTitle(worst, findings, since) }),
    ...(example && { impact: affected > 1 ? `${total} (in one of them: ${example})` : example }),
    ...(firstFailureAt !== undefined && { firstFailureAt }),
    ...(invocations.length > 0 && { invocations }),
    ...(keys.length > 0 && { invocationKeys: Object.fromEntries(keys) }),
    calls,
    severity,
    since,
    graceMs,
    callIds,
    causes: [...new Map(causes.map((cause) => [cause.id, cause])).values()],
    tags: mergeTopTagValues(
      [],
      findings.flatMap(({ tags }) => tags),
    ),
    actions: combineActions(findings),
  };
}

/** Replaces a title that includes the count of one partition. */
function stoppedTitle(
  { kind, service, handler }: Finding,
  findings: readonly Finding[],
  since: number,
): string {
  const parts = findings.flatMap(({ state }) => state?.stopped ?? []);
  const count = parts.reduce((sum, part) => sum + part.count, 0);
  const pauses = parts.flatMap(({ pausedAt }) => pausedAt ?? []);
  const state =
    pauses.length < parts.length
      ? `failing since ${formatIncidentTime(since)}`
      : `paused${kind === "poisoned" ? " by an error" : ""} since ${formatIncidentTime(Math.min(...pauses))}`;
  return `${countNoun(count, "call")} to ${service}/${handler} have been ${state}`;
}

/** Says so in the impact of each finding that omits blocked callers. See `SharedScanData.awaitedRemotely`. */
export function markImpactLowerBounds(
  findings: readonly Finding[],
  awaitedRemotely: ReadonlySet<string>,
): Finding[] {
  const note = "blocked callers in other partitions are not counted, so these numbers are lower bounds";
  return findings.map((finding) =>
    finding.impact !== undefined && finding.callIds?.some((id) => awaitedRemotely.has(id)) === true
      ? { ...finding, impact: `${finding.impact}; ${note}` }
      : finding,
  );
}

/**
 * An action that selects calls by ID gets the IDs of all partitions. A pause, or an action with any other filter, also affects
 * the calls of the other partitions, so it is suggested only if none of them has omitted it.
 */
function combineActions(findings: readonly Finding[]): IncidentAction[] {
  const nameOf = ({ kind, label }: IncidentAction): string => (kind === "roll-back" ? kind : label);
  const byName = Map.groupBy(
    findings.flatMap(({ actions }) => actions),
    nameOf,
  );
  return [...byName].flatMap(([name, same]) => {
    const first = same[0] as IncidentAction;
    const isAgreed = findings.every(
      ({ actions, state }) =>
        actions.some((action) => nameOf(action) === name) ||
        (state?.isFinal === true && first.kind !== "pause"),
    );
    if (first.kind === "pause") return isAgreed ? [first] : [];
    if (first.kind !== "retry" && first.kind !== "resume" && first.kind !== "move") return [first];
    const idsOf = (action: IncidentAction) => ("filter" in action ? action.filter.ids : undefined);
    const byFilter = isAgreed ? same.find((action) => idsOf(action) === undefined) : undefined;
    if (byFilter !== undefined) return [byFilter];
    const ids = same.flatMap((action) => idsOf(action) ?? []).slice(0, IDS_MAX);
    return ids.length === 0 ? [] : [{ ...first, ...suggestBulkAction(first.kind, first.label, { ids }) }];
  });
}

/** Omits the finding of a handler that only propagates the permanent failures of a callee. See `SharedScanData.failedAt`. */
export function dropPropagatedFindings(
  findings: readonly Finding[],
  failedAt: ReadonlyMap<string, string>,
): Finding[] {
  const finals = findings.filter(({ identity }) => failedAt.has(identity));
  const byCall = new Map(finals.map((finding) => [`call ${finding.service}/${finding.handler}`, finding]));
  const retained = new Map(findings.map((finding) => [finding.identity, finding]));
  for (const finding of finals.filter(({ state }) => state?.isFinal === true)) {
    const chain = new Set([finding]);
    for (const { identity } of chain) chain.add(byCall.get(failedAt.get(identity) ?? "") ?? finding);
    const origin = retained.get([...chain].at(-1)?.identity ?? "");
    if (origin === undefined || origin.identity === finding.identity) continue;
    retained.delete(finding.identity);
    retained.set(origin.identity, { ...origin, severity: worstSeverity(origin.severity, finding.severity) });
  }
  return [...retained.values()];
}

/**
 * Corrects the findings about blocked queues, whose own partition cannot see what a remote callee is waiting for. If another
 * finding explains that callee, the queue's calls are added to that finding.
 */
export function withRemoteWaitFindings(findings: readonly Finding[], waits: WaitsById): Finding[] {
  const others = findings.filter(({ kind }) => kind !== "queue");
  const queues = findings
    .filter(({ kind }) => kind === "queue")
    .flatMap((queue): Finding[] => {
      const [holder = ""] = queue.callIds ?? [];
      const awaited = transitiveWaitsOf(waits, holder);
      const ids = new Set(awaited.map(({ id }) => id));
      const failing = awaited.filter(({ reason }) => FAILING.has(reason));
      const at = others.findIndex(
        ({ kind, callIds = [], service, handler }) =>
          kind !== "backlog" &&
          (callIds.some((id) => ids.has(id)) ||
            failing.some((wait) => wait.service === service && wait.handler === handler)),
      );
      const cause = others[at];
      if (cause === undefined) {
        const ends = awaited.filter(({ next }) => next.length === 0);
        if (ends.length === 0 || !ends.every(({ reason }) => ENDING.has(reason))) return [queue];
        const outlook = "The queue resumes when the blocking call completes";
        return [
          {
            ...queue,
            severity: "note",
            outlook,
            actions: queue.actions.filter(({ kind }) => kind !== "cancel"),
          },
        ];
      }
      if (cause.callIds?.includes(holder) !== true)
        others[at] = {
          ...cause,
          severity: worstSeverity(cause.severity, queue.severity),
          calls: cause.calls + queue.calls,
          impact: [cause.impact, queue.impact].filter(Boolean).join("; "),
        };
      return [];
    });
  return [...others, ...queues];
}
