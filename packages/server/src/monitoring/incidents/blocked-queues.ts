/**
 * Finds deadlocks, and keys whose queue is blocked by one lock holder. If another finding already explains why a queue is
 * blocked, the queue is not reported separately.
 */

import { toObjectRowKey, splitObjectRowKey, invocationTags } from "@holdfast/engine";
import {
  MINUTE,
  OPEN_STATUSES,
  countNoun,
  formatIncidentTime,
  type BlockedBy,
  type IncidentAction,
  type InvocationSummary,
} from "@holdfast/protocol";

import { lockBlockerChain, readInboxEntries, storedInboxKeys } from "../../admin/index.ts";
import { consoleHref, shortenText, type Finding } from "./finding.ts";
import { affectedTags, tenantPhrase, type InvocationScan } from "./invocation-scan.ts";
import { suggestCancel, inspectCallLink, suggestPage, toCliArguments } from "./suggested-actions.ts";

/** A queue is blocked when its first call has waited this long for the same holder. */
export const QUEUE_BLOCKED_MS: number = 15 * MINUTE;
/** A lock holder is not examined until it has held the lock for this long. */
const HELD_MS_MIN = 2_000;
/**
 * Limits for one check. `KEYS_MAX` bounds the keys that are examined, and `CHAINS_MAX` bounds the blocking chains. The keys
 * of the `OLDEST` oldest queued invocations are always included.
 */
const KEYS_MAX = 1_000;
const OLDEST = 100;
const CHAINS_MAX = 30;
/** The number of calls that are read from each queue to collect their tags. */
const QUEUED_READ = 50;

type Queue = {
  readonly object: string;
  readonly holder: string;
  readonly since: number;
  readonly length: number;
};

export async function findBlockedQueues(
  scan: InvocationScan,
  others: readonly Finding[],
): Promise<Finding[]> {
  if (scan.engine.meters.count("queued") === 0) return [];
  const findings = new Map<string, Finding>();
  for (const queue of await suspects(scan)) {
    // This check must not depend on other partitions. `MergedDetectors` follows the waits that lead there.
    const blocked = await lockBlockerChain(scan.engine, queue.holder, { isLocal: true });
    const cause = blocked?.chain.at(-1)?.invocation;
    if (blocked === undefined || cause === undefined) continue;
    const isExplained =
      blocked.chain.some(({ invocation }) => scan.explained.has(invocation.id)) ||
      cause.reason?.kind === "no-process" ||
      (cause.reason?.kind === "retry" &&
        others.some((one) => one.service === cause.service && one.handler === cause.handler));
    if (blocked.circleFrom !== undefined) {
      const found = await deadlock(scan, queue, blocked);
      scan.explained.add(queue.holder);
      if (!findings.has(found.identity)) findings.set(found.identity, found);
    } else if (!isExplained && scan.now - queue.since >= QUEUE_BLOCKED_MS) {
      const found = await blockedFinding(scan, queue, blocked, cause);
      findings.set(found.identity, found);
    }
  }
  return [...findings.values()];
}

/** Returns the queues that may be blocked, longest wait first. */
async function suspects(scan: InvocationScan): Promise<readonly Queue[]> {
  const { engine, now } = scan;
  const keys = new Set<string>();
  for await (const { target } of scan.rows({ status: ["queued"] }, OLDEST)) keys.add(toObjectRowKey(target));
  for await (const key of storedInboxKeys(engine)) if (keys.add(key).size >= KEYS_MAX) break;
  const queues: Queue[] = [];
  for (const object of keys) {
    await engine.pause();
    const { holder = "", inboxLength: length = 0 } = engine.tables.objects.get(object) ?? {};
    const row =
      length === 0 || scan.explained.has(holder) ? undefined : engine.tables.invocations.get(holder);
    if (row === undefined) continue;
    const heldSince = row.startedAt === 0 ? row.modifiedAt : row.startedAt;
    const mayBeRing = [...row.open.values()].some(({ kind }) => kind === "call" || kind === "attach");
    if (now - heldSince < (mayBeRing ? HELD_MS_MIN : QUEUE_BLOCKED_MS)) continue;
    const [first] = await readInboxEntries(engine, object, 1);
    if (first !== undefined)
      queues.push({ object, holder, length, since: Math.max(heldSince, first.createdAt, first.scheduledAt) });
  }
  return queues.toSorted((a, b) => a.since - b.since).slice(0, CHAINS_MAX);
}

async function queueFields(
  scan: InvocationScan,
  { object, holder, length, since }: Queue,
  { text }: BlockedBy,
) {
  const { service, key, scope } = splitObjectRowKey(object);
  const inScope = scope === undefined ? {} : { scope };
  const queued = await readInboxEntries(scan.engine, object, QUEUED_READ);
  const tags = affectedTags(
    queued.map((each) => ({ tags: invocationTags(each) })),
    { service, key, ...inScope, status: OPEN_STATUSES.join() },
  );
  return {
    service,
    key: shortenText(key),
    since,
    impact: `${countNoun(length, "call")}${tenantPhrase(tags, length > QUEUED_READ)} ${length === 1 ? "is" : "are"} waiting for ${service}/${shortenText(key)}`,
    cause: shortenText(text.replaceAll("`", "")),
    calls: length,
    callIds: [holder, ...queued.map(({ id }) => id)],
    tags,
    page: consoleHref(["objects", service, key], inScope),
  };
}

async function deadlock(scan: InvocationScan, queue: Queue, blocked: BlockedBy): Promise<Finding> {
  const ring = blocked.chain.slice(blocked.circleFrom).map(({ invocation }) => invocation);
  const names = [
    ...new Set(ring.flatMap(({ service, key }) => (key === undefined ? [] : [`${service}/${key}`]))),
  ].toSorted();
  // Prefer to cancel a call that has not started, because it has nothing to undo.
  const victim = ring.find(({ status }) => status === "queued") ?? ring[0];
  const who = names.length > 3 ? `${names[0]} and ${names.length - 1} other keys` : names.join(" and ");
  return {
    identity: `deadlock ${ring.map(({ id }) => id).toSorted()[0]}`,
    kind: "deadlock",
    severity: "ticket",
    ...(await queueFields(scan, queue, blocked)),
    title: `Deadlock: ${shortenText(who)} ${names.length === 1 ? "is waiting for itself" : "are waiting for each other"}`,
    outlook: "These calls and all new calls to their keys wait until one of them is cancelled",
    actions: victim === undefined ? [] : [suggestCancel("Cancel one of the calls", victim.id)],
  };
}

const BLOCKERS: Readonly<Record<string, string>> = {
  decision: "an unresolved promise or awakeable",
  signal: "a call that is waiting for a signal",
  timer: "a sleeping call",
  limit: "a concurrency or rate limit",
};

async function blockedFinding(
  scan: InvocationScan,
  queue: Queue,
  blocked: BlockedBy,
  cause: InvocationSummary,
): Promise<Finding> {
  const about = await queueFields(scan, queue, blocked);
  const reason = cause.reason?.kind ?? "running";
  const until = cause.waitingFor?.find((wait) => wait.until !== undefined)?.until;
  // A step that takes longer than usual is reported separately.
  const endsAnyway = reason === "timer" || reason === "limit" || reason === "running";
  const withoutEnd = endsAnyway
    ? "The queue resumes when the blocking call completes"
    : "The wait has no timeout, and every new call to this key joins the queue";
  const awaitsEvent =
    reason === "decision" && cause.waitingFor?.some(({ kind }) => kind === "event") === true;
  const blocker = awaitsEvent ? "a call that is waiting for an event" : BLOCKERS[reason];
  return {
    identity: `queue ${queue.object}`,
    kind: "queue",
    severity: endsAnyway ? "note" : "ticket",
    ...about,
    title: `Queue ${about.service}/${about.key} has been blocked since ${formatIncidentTime(queue.since)} by ${blocker ?? shortenText(cause.target)}`,
    outlook: until === undefined ? withoutEnd : `The wait ends at ${formatIncidentTime(Date.parse(until))}`,
    actions: [
      ...actionsFor(cause),
      // Do not suggest cancelling if the holder's wait will end anyway, because cancelling discards the holder's work.
      ...(endsAnyway || until !== undefined
        ? []
        : [suggestCancel("Cancel the lock holder and undo its steps", queue.holder)]),
    ],
  };
}

function actionsFor({ id, service, key, scope, waitingFor = [] }: InvocationSummary): IncidentAction[] {
  const inspect = inspectCallLink("Inspect the blocking call", id);
  const wait = waitingFor.find(({ kind }) => kind === "awakeable" || kind === "promise");
  if (wait === undefined) return [inspect];
  const { awakeableId, name = "" } = wait;
  const promise = [
    ...toCliArguments({ scope }),
    ...(name.startsWith("-") ? ["--"] : []),
    `${service}/${key}`,
    name,
  ];
  const args = ["promises", "resolve", ...(awakeableId === undefined ? promise : [awakeableId]), "VALUE"];
  return [inspect, suggestPage("Resolve the promise", consoleHref(["invocations", id]), ...args)];
}
