/** Finds queues that move so slowly that calls wait a long time, and tenants that are starved by another tenant's backlog. */

import {
  isInBacklog,
  estimateQueueWait,
  toObjectRowKey,
  findPauseRules,
  heldInFlightBuckets,
  heldSlotBuckets,
  deploymentThrottle,
  type HandlerTarget,
} from "@holdfast/engine";
import {
  countNoun,
  formatDuration,
  MINUTE,
  formatIncidentTime,
  type IncidentSeverity,
} from "@holdfast/protocol";

import { limitWaitText } from "../../runtime/index.ts";
import { QUEUE_BLOCKED_MS } from "./blocked-queues.ts";
import { mergeTopTagValues } from "./failed-undos.ts";
import { largestGroup, consoleHref, shortenText, worstSeverity, type Finding } from "./finding.ts";
import {
  affectedTags,
  tenantLabel,
  tenantPhrase,
  type ScannedCall,
  type InvocationScan,
} from "./invocation-scan.ts";
import { STUCK_STEP_ADVICE, URGENT_HUNG_CALLS, SLOW_STEP_MS_MIN } from "./slow-steps.ts";
import { inspectCallLink, suggestPage, LIMIT_RULES_SUGGESTION } from "./suggested-actions.ts";
import type { WaitingCall } from "./waiting-calls.ts";

const NOTABLE_MS = 5 * MINUTE;
const LONG_MS = 15 * MINUTE;
/** The number of oldest waiting calls, and of running calls, that are sampled to find the dominant tenant. */
const SAMPLE_SIZE = 20;
/** The maximum number of starved calls whose start time is estimated. */
const ESTIMATES_MAX = 10;
/** The maximum number of running calls that are read to find the holders of a limit's slots. */
const HOLDERS_MAX = 500;
const STATUSES = ["ready", "queued"];

type Call = ScannedCall & { readonly target: HandlerTarget };
type Starvation = {
  /** The dominant tenant, such as "scope acme", "customer ada" or "key ada". */
  readonly tenant: string;
  readonly victims: readonly [WaitingCall, ...WaitingCall[]];
  readonly severity: IncidentSeverity;
};

/**
 * Finds backlogs. `others` holds the findings about running and failing calls. A backlog behind hung steps is added to their
 * finding in that array.
 */
export async function findBacklogs(
  scan: InvocationScan,
  waiting: readonly WaitingCall[],
  others: Finding[],
): Promise<Finding[]> {
  const findings = findAttemptLimit(scan);
  const delayed: WaitingCall[] = [];
  for (const call of waiting) {
    await scan.engine.pause();
    if (scan.now - call.since >= MINUTE && !hasOtherCause(scan, call)) delayed.push(call);
  }
  for (const [service, calls] of Map.groupBy(delayed, (call) => call.service)) {
    const [oldest] = calls;
    const starvation = await findStarvation(scan, service, calls);
    if (oldest === undefined || (starvation === undefined && scan.now - oldest.since < NOTABLE_MS)) continue;
    const backlog = findingOf(scan, oldest, calls, starvation);
    const holders = await stalledHolders(scan, oldest);
    const at = others.findIndex(
      ({ kind, callIds }) => kind === "slow-step" && holders.some(({ id }) => callIds?.includes(id)),
    );
    const hung = others[at];
    if (hung !== undefined) others[at] = withBacklog(hung, backlog);
    else findings.push(holders[0] === undefined ? backlog : withStalledHolder(scan, backlog, holders[0]));
  }
  return findings;
}

type Holder = { readonly id: string; readonly step: string; readonly since: number };

/**
 * Returns the running calls that hold the concurrency slots for which `call` is waiting, if each of them has been in one step
 * for a long time. Otherwise the queue is still moving, and the result is empty.
 */
async function stalledHolders(scan: InvocationScan, call: WaitingCall): Promise<Holder[]> {
  const { engine, now } = scan;
  const waiter = engine.tables.invocations.get(call.id);
  const wait = waiter?.status === "ready" ? estimateQueueWait(engine.tables, waiter, now) : undefined;
  if (wait === undefined || (!wait.isFull && wait.shared === undefined)) return [];
  const { service, scope = "" } = call.target;
  const among = wait.scope === undefined ? { service } : { containing: [scope] };
  const heldBuckets = wait.inFlight === undefined ? heldSlotBuckets : heldInFlightBuckets;
  const holders: Holder[] = [];
  for await (const row of scan.rows({ ...among, status: ["running"] }, HOLDERS_MAX, "newest")) {
    if (row.status !== "running" || !heldBuckets(row).includes(wait.bucket)) continue;
    const step = [...row.open.values()].find(
      ({ kind, since }) => kind === "run" && now - since >= SLOW_STEP_MS_MIN,
    );
    if (step === undefined) return [];
    holders.push({ id: row.id, step: step.detail, since: step.since });
  }
  // The search reads the last checkpoint, so it misses the holders that have started since then.
  const slots = engine.tables.buckets.get(wait.bucket)?.running ?? 0;
  return holders.length < Math.min(slots, HOLDERS_MAX) ? [] : holders.sort((a, b) => a.since - b.since);
}

function withBacklog(hung: Finding, backlog: Finding): Finding {
  const calls = hung.calls + backlog.calls;
  const from = tenantPhrase(backlog.tags, backlog.calls > (backlog.callIds?.length ?? 0));
  return {
    ...hung,
    severity: worstSeverity(hung.severity, backlog.severity, calls >= URGENT_HUNG_CALLS ? "page" : "note"),
    calls,
    callIds: [...(hung.callIds ?? []), ...(backlog.callIds ?? [])],
    tags: mergeTopTagValues(hung.tags, backlog.tags),
    impact: `${hung.impact}; ${countNoun(backlog.calls, "call")}${from} ${backlog.calls === 1 ? "is" : "are"} waiting for a concurrency slot`,
  };
}

/** Without a usual duration, the step may be hung or merely long, so the advice covers both cases. */
function withStalledHolder({ now }: InvocationScan, backlog: Finding, { id, step, since }: Holder): Finding {
  return {
    ...backlog,
    cause: `${backlog.cause}. Every running call that holds a slot is in a long step. Step "${shortenText(step)}" has been running for ${formatDuration(now - since, 2)}`,
    outlook: `If these steps are hung, a higher limit only starts more calls that hang. ${STUCK_STEP_ADVICE}. If the duration is normal: ${backlog.outlook}`,
    actions: [inspectCallLink("Inspect the call that has held a slot longest", id), ...backlog.actions],
  };
}

/** Returns true if another incident explains why the call is waiting, such as a pause or a stuck lock holder. */
function hasOtherCause({ engine: { tables }, explained, now }: InvocationScan, call: WaitingCall): boolean {
  if (call.pause !== undefined || explained.has(call.id)) return true;
  if (call.status === "ready") {
    const row = tables.invocations.get(call.id);
    // A server at capacity and an unreachable deployment have their own incidents. A full deployment has none.
    return (
      row !== undefined &&
      isInBacklog(row) &&
      deploymentThrottle(tables, row.deployment ?? "")?.isDown !== false
    );
  }
  const holder = tables.invocations.get(tables.objects.get(toObjectRowKey(call.target))?.holder ?? "");
  if (holder === undefined || explained.has(holder.id)) return true;
  return (
    findPauseRules(tables, holder.target).length > 0 || now - (holder.startedAt || now) >= QUEUE_BLOCKED_MS
  );
}

function tenantOf({ target: { scope, limitKey, key }, tags }: Call): string {
  if (scope !== undefined) return limitKey === undefined ? `scope ${scope}` : `scope ${scope}/${limitKey}`;
  return tenantLabel(tags) ?? (key === "" ? "" : `key ${key}`);
}

/**
 * Finds a tenant that is starving other tenants. Such a tenant has most of the calls at the front of the queue, while
 * tenants with far fewer calls are waiting for the same rule or key.
 */
async function findStarvation(
  scan: InvocationScan,
  service: string,
  calls: readonly WaitingCall[],
): Promise<Starvation | undefined> {
  const { engine, now } = scan;
  const front: Call[] = calls.slice(0, SAMPLE_SIZE);
  for await (const row of scan.rows({ service, status: ["running"] }, SAMPLE_SIZE))
    if (row.status === "running") front.push({ ...scan.summarize(row), target: row.target });
  const dominant = largestGroup(front, tenantOf);
  const [lead] = dominant;
  if (lead === undefined || tenantOf(lead) === "" || 2 * dominant.length < front.length) return undefined;
  const tenant = tenantOf(lead);
  const byTenant = Map.groupBy(calls, tenantOf);
  const size = Math.max(dominant.length, byTenant.get(tenant)?.length ?? 0);
  const waitOf = ({ id }: WaitingCall) => {
    const row = engine.tables.invocations.get(id);
    return row?.status === "ready" ? estimateQueueWait(engine.tables, row, now) : undefined;
  };
  const sharesQueue = (call: WaitingCall): boolean => {
    if (call.status === "queued") return toObjectRowKey(call.target) === toObjectRowKey(lead.target);
    const wait = waitOf(call);
    if (wait === undefined) return false;
    if (wait.scope !== undefined) return wait.scope === lead.target.scope;
    return wait.rule.pattern.endsWith(`:${service}/*`) || call.target.handler === lead.target.handler;
  };
  const victims: WaitingCall[] = [];
  for (const [name, own] of byTenant) {
    await engine.pause();
    if (name !== tenant && 2 * own.length <= size && own[0] !== undefined && sharesQueue(own[0]))
      victims.push(...own);
  }
  const [longest, ...others] = victims.toSorted((a, b) => a.since - b.since);
  if (longest === undefined) return undefined;
  const willWaitLong = victims
    .slice(0, ESTIMATES_MAX)
    .some((call) => (waitOf(call)?.startAt ?? now) - call.since >= LONG_MS);
  const waitedMs = now - longest.since;
  const severity = waitedMs >= LONG_MS ? "page" : waitedMs >= NOTABLE_MS || willWaitLong ? "ticket" : "note";
  return { tenant: shortenText(tenant), victims: [longest, ...others], severity };
}

function findingOf(
  scan: InvocationScan,
  oldest: WaitingCall,
  calls: readonly WaitingCall[],
  starvation: Starvation | undefined,
): Finding {
  const { engine, now } = scan;
  const { service } = oldest;
  const affected = starvation?.victims ?? calls;
  // Choose an example that is still waiting. The oldest calls are the next to start, and may have started during this check.
  const example =
    affected.find(({ id, status }) => engine.tables.invocations.get(id)?.status === status) ??
    starvation?.victims[0] ??
    oldest;
  const list = { service, status: STATUSES.join() };
  const total = scan.count((group) => group.service === service && STATUSES.includes(group.status));
  const isSample = calls.length < total;
  const tags = affectedTags(affected, list);
  const row = engine.tables.invocations.get(example.id);
  const wait = row?.status === "ready" ? limitWaitText(engine.tables, row, now) : undefined;
  const reason =
    example.status === "queued"
      ? `the lock of ${service}/${example.target.key}, which runs one call at a time`
      : (wait?.detail ?? "a concurrency or rate limit");
  const waited = formatDuration(now - example.since, 2);
  const start =
    wait?.until === undefined ? "" : `That call will start at ${formatIncidentTime(wait.until)} or later. `;
  return {
    identity: `backlog ${service}`,
    kind: "backlog",
    severity: worstSeverity(
      starvation?.severity ?? "note",
      now - oldest.since >= LONG_MS ? "ticket" : "note",
    ),
    service,
    since: oldest.since,
    title:
      starvation === undefined
        ? `Calls to ${service} have been waiting to start for up to ${waited}`
        : `A backlog from ${starvation.tenant} is delaying other calls to ${service} by up to ${waited}`,
    impact: `${isSample ? "At least " : ""}${countNoun(affected.length, "call")}${tenantPhrase(tags, isSample)} ${affected.length === 1 ? "is" : "are"} delayed; ${countNoun(total, "call")} to ${service} ${total === 1 ? "is" : "are"} waiting in total`,
    cause: shortenText(`The longest-delayed call is waiting for ${reason}`),
    outlook: start + adviceOf(example, starvation),
    calls: Math.max(total, calls.length),
    callIds: calls.map(({ id }) => id),
    tags,
    page: consoleHref(["invocations"], list),
    actions: [
      inspectCallLink("Inspect the longest-delayed call", example.id),
      ...(example.status === "queued" ? [] : [LIMIT_RULES_SUGGESTION]),
    ],
    state: { waitedMs: now - example.since },
  };
}

function adviceOf({ status, target }: WaitingCall, starvation: Starvation | undefined): string {
  if (status === "queued")
    return "The queue shrinks only if calls to this key complete faster than they arrive";
  if (starvation === undefined)
    return "The calls start as the limit allows. To start them sooner, raise the limit";
  return target.scope === undefined
    ? "Calls without a scope start in arrival order. Give each tenant a scope, so that tenants are served round-robin"
    : `Other tenants keep waiting until the backlog clears. To leave capacity for them, add a concurrency rule for ${starvation.tenant}`;
}

/**
 * Reports attempts that are held back by `session.attemptsMax`.
 */
function findAttemptLimit({ engine, now }: InvocationScan): Finding[] {
  const { waitingAttempts = 0, runningAttempts } = engine.health();
  if (waitingAttempts === 0) return [];
  const count = ["invocations", "count", "--status", "running"];
  return [
    {
      identity: "attempt-limit",
      kind: "backlog",
      severity: "ticket",
      graceMs: NOTABLE_MS,
      since: now,
      title: "Calls are waiting because the server is running its maximum number of attempts",
      impact: `${countNoun(waitingAttempts, "call")} cannot start`,
      cause: `${countNoun(runningAttempts, "attempt is", "attempts are")} running, the maximum that session.attemptsMax allows`,
      outlook:
        "Calls to all services are delayed. Add a concurrency rule for the busiest handler, or raise the limit",
      calls: waitingAttempts,
      tags: [],
      actions: [
        suggestPage("Count the running calls", consoleHref(["invocations"], { status: "running" }), ...count),
      ],
    },
  ];
}
