/**
 * Finds the failures that send a first-failure alert: they need repair, neither their original request nor an `onFailure` handler
 * received them, and they are not marked as expected. A handler has one such incident. Each failure group is one of its causes, so
 * `cause-alerts.ts` announces a group once, and bounds the number of alerts.
 *
 * A failure that expires unrepaired moves from the `ExpiredFailureTracker` into the incident, and stays until it is acknowledged.
 */

import { isUnreceivedFailure } from "@holdfast/engine";
import {
  type FailureKind,
  failureKindText,
  HOUR,
  type IncidentAction,
  MINUTE,
  SECOND,
} from "@holdfast/protocol";
import type { CallSearchHit } from "@holdfast/storage";

import { readExpectedFailures } from "../../admin/index.ts";
import { type FailureSummary, summarizeUnreceivedFailure } from "../../base/index.ts";
import {
  failedFinding,
  keysPhrase,
  LISTED_FAILURES_MAX,
  type ListedFailure,
  toExpiredFailure,
  toListedFailure,
} from "./failed-finding.ts";
import { consoleHref, type Finding, formatHandler, type HandlerName, shortenText } from "./finding.ts";
import type { InvocationScan } from "./invocation-scan.ts";
import { CLOSED_RETENTION_MS, type IncidentLedger, listedIds } from "./ledger.ts";
import { type ReusedSearch, reuseOrSearch } from "./reused-search.ts";
import { callListLink, suggestPage, toCliArguments } from "./suggested-actions.ts";

const IDENTITY_PREFIX = "unreceived ";
/** The time that a receipt has to arrive. It applies to all failures, so that an acknowledgement never hides an unlisted one. */
const RECEIPT_MS = 5 * SECOND;
/** Further handlers share one incident, so that an outage neither floods the receivers nor leaves a handler unreported. */
const HANDLERS_MAX = 10;
const OTHER_HANDLERS = `${IDENTITY_PREFIX}other handlers`;
/** The time after which a search is assumed to find a failure. */
const SEARCH_LAG_MS = MINUTE;
/** The code of an error that has neither a code nor a status. Unrelated failures share it. */
const DEFAULT_CODE = "500";
/** The size of one search. */
const HITS_MAX = 2_000;
/**
 * The store orders by creation, so a full result can omit a long workflow that has just failed. The search is then repeated for
 * the next shorter period.
 */
const SEARCH_PERIODS_MS = [Infinity, HOUR, 5 * MINUTE];
/** The number of failures beyond `LISTED_FAILURES_MAX` that are listed because each is the only one of its group. */
const RARE_GROUPS_MAX = 20;
/** The number of expired failures that an incident stores, apart from the newest of each group. */
const EXPIRED_MAX = 20;
/** After this time without a failure, a group is announced again. It exceeds the longest time that a new cause waits for its alert. */
const CAUSE_MS = 25 * HOUR;
const KINDS_SHOWN = 3;

type Candidate = FailureSummary & { readonly isExpired?: true };

export type UnreceivedFailures = {
  readonly findings: readonly Finding[];
  /** Returns true if no other incident may list the failure, because this detector lists it, has listed it, or may yet do so. */
  readonly covers: (hit: CallSearchHit) => boolean;
};

export class UnreceivedFailureDetector {
  #search: ReusedSearch | undefined;
  #searchedAt = 0;
  /** By ID and completion time. The value is undefined if the failure sends no alert. Each journal is thus read once. */
  #candidates = new Map<string, Candidate | undefined>();

  async find(scan: InvocationScan, ledger: IncidentLedger): Promise<UnreceivedFailures> {
    const { engine } = scan;
    // While the cluster writes an earlier format, partition 0 may also lack the procedure that reads the marks.
    if (!engine.tables.hasBehavior("failureReceipts")) return { findings: [], covers: () => false };
    const settledAt = scan.now - RECEIPT_MS;
    const retained = await this.#readCandidates(scan, settledAt);
    const stored = storedExpiredFailures(scan);
    const tracked = engine.meters.expiredFailures.all().filter(({ at }) => at <= settledAt);
    const expired = [...stored.values(), ...tracked].map((each): Candidate => ({ ...each, isExpired: true }));
    const byId = new Map([...retained, ...expired].map((each) => [each.id, each]));
    // An unstable order would store the incident in every check.
    const candidates = [...byId.values()].toSorted((a, b) => b.at - a.at || (a.id < b.id ? 1 : -1));
    const isExpected = candidates.length === 0 ? undefined : await readExpectedFailures(engine);
    const covered = new Set<string>();
    const findings: Finding[] = [];
    const byIdentity = Map.groupBy(candidates, ({ kind }) => IDENTITY_PREFIX + formatHandler(kind));
    // Open incidents come first, so that they are not reported as resolved.
    const isNew = (identity: string): number => Number(!scan.known.has(identity));
    const seenUntil = (identity: string): number =>
      ledger.acknowledgedFinding(identity)?.state?.newestFailureAt ?? 0;
    const knownShared = scan.known.get(OTHER_HANDLERS)?.finding;
    const sharedIds = new Set(knownShared && listedIds(knownShared));
    // The acknowledgement of an older failure may have been forgotten.
    const hiddenUntil = Math.max(seenUntil(OTHER_HANDLERS), scan.now - CLOSED_RETENTION_MS);
    const others: Candidate[] = [];
    for (const [identity, all] of [...byIdentity].toSorted(([a], [b]) => isNew(a) - isNew(b))) {
      const unmarked = all.filter(({ kind }) => isExpected?.(kind) !== true);
      for (const { id } of unmarked) covered.add(id);
      // A handler stays in the shared incident, because its own would announce the same failures again.
      const isShared = unmarked.some(({ id }) => sharedIds.has(id));
      const listedFrom = (isShared ? knownShared : scan.known.get(identity)?.finding)?.since ?? Infinity;
      const open = unmarked.filter(
        ({ at }) => at > seenUntil(identity) && (at >= listedFrom || at > hiddenUntil),
      );
      if (isShared || findings.length === HANDLERS_MAX) others.push(...open);
      else findings.push(...[(await findingOf(scan, identity, open)) ?? []].flat());
    }
    const shared = await findingOf(
      scan,
      OTHER_HANDLERS,
      others.toSorted((a, b) => b.at - a.at),
    );
    if (shared !== undefined) findings.push(shared);
    // This check can still fail, so a listed failure stays in the tracker until the ledger has it.
    const listed = new Set(findings.flatMap(({ state }) => state?.expired ?? []).map(({ id }) => id));
    for (const failure of tracked)
      if (stored.has(failure.id) || !listed.has(failure.id)) engine.meters.expiredFailures.delete(failure);
    // A failure that is too new for this check, or for its reused search, is left for a later check.
    const newestAt = (this.#search?.hits ?? []).reduce(
      (max, { columns }) => Math.max(max, columns.completedAt ?? 0),
      this.#searchedAt - SEARCH_LAG_MS,
    );
    const covers = ({ id, columns: { completedAt = 0 } }: CallSearchHit): boolean => {
      if (covered.has(id)) return true;
      const row = completedAt > Math.min(settledAt, newestAt) ? engine.tables.invocations.get(id) : undefined;
      return row !== undefined && isUnreceivedFailure(row);
    };
    return { findings, covers };
  }

  async #readCandidates(scan: InvocationScan, settledAt: number): Promise<Candidate[]> {
    const { engine } = scan;
    this.#search = await reuseOrSearch(engine.clock, this.#search, () => {
      this.#searchedAt = scan.now;
      return searchFailures(scan);
    });
    const times = new Map(this.#search.hits.map(({ id, columns }) => [id, columns.completedAt ?? 0]));
    // A listed failure must not leave its incident because newer ones have filled the search.
    for (const [identity, { finding }] of scan.known) {
      if (!identity.startsWith(IDENTITY_PREFIX)) continue;
      const omitted = (finding.invocations ?? []).filter((id) => !times.has(id));
      for await (const { id, completedAt } of scan.rowsOf(omitted)) times.set(id, completedAt);
    }
    const candidates = new Map<string, Candidate | undefined>();
    for (const [id, at] of times) {
      if (at > settledAt) continue;
      const key = `${id} ${at}`;
      const isKnown = this.#candidates.has(key);
      if (!isKnown) await engine.pause();
      candidates.set(key, isKnown ? this.#candidates.get(key) : readCandidate(scan, id, at));
    }
    this.#candidates = candidates;
    return [...candidates.values()].filter((each) => each !== undefined);
  }
}

/** If the search over all handlers is full, each handler gets its own, so that one handler cannot hide the failures of another. */
async function searchFailures(scan: InvocationScan): Promise<readonly CallSearchHit[]> {
  const search = (conditions: Partial<HandlerName> & { readonly completedAfter?: number }) =>
    scan.engine.store.searchInvocations({
      ...conditions,
      status: ["completed"],
      result: "failure",
      containing: ["isUnreceivedFailure", "isUnhandledFailure"],
      order: "newest",
      limit: HITS_MAX,
    });
  const newest = await search({});
  if (newest.length < HITS_MAX) return newest;
  const all = new Map<string, CallSearchHit>();
  const failing = scan.groups.filter(({ result }) => result === "failure");
  for (const { service, handler } of new Map(failing.map((group) => [formatHandler(group), group])).values())
    for (const periodMs of SEARCH_PERIODS_MS) {
      const hits = await search({
        service,
        handler,
        ...(periodMs !== Infinity && { completedAfter: scan.now - periodMs }),
      });
      for (const hit of hits) all.set(hit.id, hit);
      if (hits.length < HITS_MAX) break;
    }
  return [...all.values()];
}

function readCandidate(
  { engine: { tables } }: InvocationScan,
  id: string,
  at: number,
): Candidate | undefined {
  const row = tables.invocations.get(id);
  return row?.completedAt === at ? summarizeUnreceivedFailure(tables, row) : undefined;
}

/** Returns the expired failures that the incidents have stored, by ID. */
function storedExpiredFailures({ known }: InvocationScan): Map<string, FailureSummary> {
  const stored = [...known.values()].flatMap(({ finding }) => finding.state?.expired ?? []);
  return new Map(stored.map((failure) => [failure.id, failure]));
}

/**
 * Selects the expired failures to store: the oldest ones, and the newest of each recent group, which decides when that group
 * counts as new, and what an acknowledgement covers. `expired` is ordered oldest first.
 */
function selectExpired(expired: readonly FailureSummary[]): FailureSummary[] {
  const groups = [...Map.groupBy(expired.toReversed(), ({ group }) => group).values()];
  const newest = new Set(groups.slice(0, RARE_GROUPS_MAX).map(([first]) => first));
  return expired.filter((failure, index) => index < EXPIRED_MAX || newest.has(failure));
}

/** `candidates` are ordered newest first. Returns undefined if none of them needs repair. */
async function findingOf(
  { engine, now }: InvocationScan,
  identity: string,
  candidates: readonly Candidate[],
): Promise<Finding | undefined> {
  const failed: Array<FailureSummary & ListedFailure> = [];
  const groups = new Set<string>();
  const unread: number[] = [];
  const allExpired: FailureSummary[] = [];
  for (const { isExpired, ...candidate } of candidates) {
    if (isExpired === true) allExpired.push(candidate);
    else if (failed.length >= LISTED_FAILURES_MAX + (groups.has(candidate.group) ? 0 : RARE_GROUPS_MAX))
      unread.push(candidate.at);
    else {
      await engine.pause();
      const row = engine.tables.invocations.get(candidate.id);
      const failure = row && isUnreceivedFailure(row) ? toListedFailure(engine.tables, row) : undefined;
      if (failure !== undefined) {
        failed.push({ ...candidate, ...failure });
        groups.add(candidate.group);
      }
      // The journal may have been removed during this check.
      else if (engine.meters.expiredFailures.get(candidate.id) !== undefined) allExpired.push(candidate);
    }
  }
  const expired = selectExpired(allExpired.toReversed());
  failed.push(...expired.map((each) => ({ ...each, ...toExpiredFailure(each) })));
  failed.sort((a, b) => b.at - a.at);
  const [newest] = failed;
  if (newest === undefined) return undefined;
  const handler: HandlerName = { service: newest.kind.service, handler: newest.kind.handler };
  const isPart = expired.length > EXPIRED_MAX || candidates.length >= HITS_MAX;
  const { state, ...fields } = failedFinding(handler, failed.toReversed(), unread, isPart);
  const finding = {
    ...fields,
    identity,
    severity: "ticket",
    state: { ...state, ...(expired.length > 0 && { expired }) },
    // Each failed restart is a cause of its own, because its operator would otherwise assume that the repair has worked.
    causes: Array.from(
      Map.groupBy(
        failed.filter(({ at }) => now - at < CAUSE_MS),
        ({ id, group, isRestart }) => (isRestart ? id : group),
      ),
      ([id, same]) => ({
        id,
        text: `${same[0]?.isRestart === true ? "A restart failed" : "New failure"}${keysPhrase(same.toReversed())}: ${same[0]?.message}`,
      }),
    ),
  } as const;
  if (identity === OTHER_HANDLERS) return forSeveralHandlers(finding, failed);
  const kinds = new Map(failed.map(({ kind }) => [failureKindText(kind), kind]));
  const specific = [...kinds.values()].filter(({ code }) => code !== DEFAULT_CODE);
  return {
    ...finding,
    title: `${formatHandler(handler)} has permanent failures that no caller received`,
    actions: [...finding.actions, ...specific.slice(0, KINDS_SHOWN).map(suggestMark)],
  };
}

function forSeveralHandlers(
  { service: _service, handler: _handler, ...finding }: Finding,
  failed: readonly Candidate[],
): Finding {
  const list = { result: "failure" };
  const handlers = [...new Set(failed.map(({ kind }) => formatHandler(kind)))];
  return {
    ...finding,
    title: "Further handlers have permanent failures that no caller received",
    impact: `${finding.impact} in ${shortenText(handlers.join(", "))}`,
    page: consoleHref(["invocations"], list),
    actions: [callListLink("List all failures", list)],
  };
}

function suggestMark(kind: FailureKind): IncidentAction {
  const { step, code } = kind;
  const args = ["expected-failures", "add", formatHandler(kind), ...toCliArguments({ step, code })];
  return {
    ...suggestPage(
      `Mark ${shortenText(failureKindText(kind))} as expected`,
      consoleHref(["incidents"], kind),
      ...args,
    ),
    caution: "Such failures then send an alert only if the handler's failure rate rises.",
  };
}
