/**
 * Finds the failures that send a first-failure alert: they need repair, neither their original request nor an `onFailure` handler
 * received them, and they are not marked as expected. A handler has one such incident. Each failure group is one of its causes, so
 * `cause-alerts.ts` announces a group once, and bounds the number of alerts.
 */

import {
  failureGroupId,
  findCurrentFailure,
  hasUnreportedCleanupFailure,
  isUnreceivedFailure,
  type Tables,
} from "@holdfast/engine";
import {
  type FailureKind,
  failureKindText,
  HOUR,
  type IncidentAction,
  MINUTE,
  SECOND,
} from "@holdfast/protocol";
import type { CallSearchHit } from "@holdfast/storage";

import { failureKindOf, readExpectedFailures } from "../../admin/index.ts";
import {
  failedFinding,
  keysPhrase,
  LISTED_FAILURES_MAX,
  type ListedFailure,
  toListedFailure,
} from "./failed-finding.ts";
import { consoleHref, type Finding, formatHandler, type HandlerName, shortenText } from "./finding.ts";
import type { InvocationScan } from "./invocation-scan.ts";
import type { IncidentLedger } from "./ledger.ts";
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
/** The size of one search over all handlers. */
const HITS_MAX = 2_000;
/**
 * The store orders by creation, so a full result can omit a long workflow that has just failed. The search is then repeated for
 * the next shorter period.
 */
const SEARCH_PERIODS_MS = [Infinity, HOUR, 5 * MINUTE];
/** The number of failures beyond `LISTED_FAILURES_MAX` that are listed because each is the only one of its group. */
const RARE_GROUPS_MAX = 20;
const KINDS_SHOWN = 3;

type Candidate = {
  readonly id: string;
  readonly at: number;
  /** The failure group and the code, because one group can contain both "status 402" and "status 401". */
  readonly group: string;
  readonly kind: FailureKind;
};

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
    const candidates = await this.#readCandidates(scan, settledAt);
    const isExpected = candidates.length === 0 ? undefined : await readExpectedFailures(engine);
    const covered = new Set<string>();
    const findings: Finding[] = [];
    const byIdentity = Map.groupBy(candidates, ({ kind }) => IDENTITY_PREFIX + formatHandler(kind));
    // Open incidents come first, so that they are not reported as resolved.
    const isNew = (identity: string): number => Number(!scan.known.has(identity));
    const seenUntil = (identity: string): number =>
      ledger.acknowledgedFinding(identity)?.state?.newestFailureAt ?? 0;
    const isPart = (this.#search?.hits.length ?? 0) >= HITS_MAX;
    const others: Candidate[] = [];
    for (const [identity, all] of [...byIdentity].toSorted(([a], [b]) => isNew(a) - isNew(b))) {
      const unmarked = all.filter(({ kind }) => isExpected?.(kind) !== true);
      for (const { id } of unmarked) covered.add(id);
      // An acknowledgement of the shared incident does not cover the failures that the handler's own incident has listed.
      const listedFrom = scan.known.get(identity)?.finding.since ?? Infinity;
      const open = unmarked.filter(
        ({ at }) => at > seenUntil(identity) && (at >= listedFrom || at > seenUntil(OTHER_HANDLERS)),
      );
      if (findings.length === HANDLERS_MAX) others.push(...open);
      else findings.push(...[(await findingOf(scan, identity, open, isPart)) ?? []].flat());
    }
    const shared = await findingOf(
      scan,
      OTHER_HANDLERS,
      others.toSorted((a, b) => b.at - a.at),
      isPart,
    );
    if (shared !== undefined) findings.push(shared);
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

  /** Returns the newest failures first. */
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
      candidates.set(key, isKnown ? this.#candidates.get(key) : readCandidate(engine.tables, id, at));
    }
    this.#candidates = candidates;
    return [...candidates.values()].filter((each) => each !== undefined).toSorted((a, b) => b.at - a.at);
  }
}

async function searchFailures({ engine, now }: InvocationScan): Promise<CallSearchHit[]> {
  const all: CallSearchHit[] = [];
  for (const periodMs of SEARCH_PERIODS_MS) {
    const hits = await engine.store.searchInvocations({
      status: ["completed"],
      result: "failure",
      containing: ["isUnreceivedFailure", "isUnhandledFailure"],
      ...(periodMs !== Infinity && { completedAfter: now - periodMs }),
      order: "newest",
      limit: HITS_MAX,
    });
    all.push(...hits);
    if (hits.length < HITS_MAX) break;
  }
  return all;
}

function readCandidate(tables: Tables, id: string, at: number): Candidate | undefined {
  const row = tables.invocations.get(id);
  if (row?.completedAt !== at || !isUnreceivedFailure(row)) return undefined;
  // The incident about its failed undo steps sends the alert.
  if (row.extras?.hasFailedCleanup === true && !hasUnreportedCleanupFailure(row)) return undefined;
  const [failure, kind] = [
    findCurrentFailure(row, () => tables.journalFromEnd(row)),
    failureKindOf(tables, row),
  ];
  return failure && kind && { id, at, kind, group: `${failureGroupId(row, failure)} ${kind.code}` };
}

/** `candidates` are ordered newest first. Returns undefined if none of them needs repair. */
async function findingOf(
  { engine }: InvocationScan,
  identity: string,
  candidates: readonly Candidate[],
  isPart: boolean,
): Promise<Finding | undefined> {
  const failed: Array<Candidate & ListedFailure> = [];
  const groups = new Set<string>();
  const unread: number[] = [];
  for (const candidate of candidates) {
    if (failed.length >= LISTED_FAILURES_MAX + (groups.has(candidate.group) ? 0 : RARE_GROUPS_MAX)) {
      unread.push(candidate.at);
      continue;
    }
    await engine.pause();
    const row = engine.tables.invocations.get(candidate.id);
    const failure = row && isUnreceivedFailure(row) ? toListedFailure(engine.tables, row) : undefined;
    if (failure === undefined) continue;
    failed.push({ ...candidate, ...failure });
    groups.add(candidate.group);
  }
  const [newest] = failed;
  if (newest === undefined) return undefined;
  const handler: HandlerName = { service: newest.kind.service, handler: newest.kind.handler };
  const finding = {
    ...failedFinding(handler, failed.toReversed(), unread, isPart),
    identity,
    severity: "ticket",
    causes: Array.from(
      Map.groupBy(failed, ({ group }) => group),
      ([id, same]) => ({ id, text: `New failure${keysPhrase(same.toReversed())}: ${same[0]?.message}` }),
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
