/**
 * Lists the failures of each handler that need repair or whose cleanup failed, however few they are. The engine marks such a
 * failure until a restart succeeds or its journal is removed. An acknowledgement hides the failures that the incident listed.
 * The failures that send a first-failure alert have a separate incident. See `unreceived-failures.ts`.
 */

import { HOUR } from "@holdfast/protocol";
import type { CallSearchHit } from "@holdfast/storage";

import { OVERFLOW_LABEL } from "../../base/index.ts";
import { failedFinding, LISTED_FAILURES_MAX, type ListedFailure, toListedFailure } from "./failed-finding.ts";
import { SURGE_FAILURES_MIN } from "./failure-surges.ts";
import { failingIncidentKey, formatHandler, type Finding } from "./finding.ts";
import type { InvocationScan } from "./invocation-scan.ts";
import type { IncidentLedger } from "./ledger.ts";
import { type ReusedSearch, reuseOrSearch } from "./reused-search.ts";
import { UnreceivedFailureDetector, type UnreceivedFailures } from "./unreceived-failures.ts";

/** Half of the ledger's room for notes. */
const FINDINGS_MAX = 50;
/** The number of failures of a handler that are counted. */
const HITS_MAX = 500;

export class UnhandledFailureDetector {
  readonly #unreceived: UnreceivedFailureDetector | undefined;
  #searches = new Map<string, ReusedSearch>();

  constructor(alertsOnFirstFailure: boolean) {
    this.#unreceived = alertsOnFirstFailure ? new UnreceivedFailureDetector() : undefined;
  }

  /** `earlier` has the findings of the other detectors. */
  async find(scan: InvocationScan, ledger: IncidentLedger, earlier: readonly Finding[]): Promise<Finding[]> {
    const { clock, store, meters } = scan.engine;
    const identities = new Set(earlier.map(({ identity }) => identity));
    const searches = new Map<string, ReusedSearch>();
    const findings: Finding[] = [];
    const unreceived = await this.#unreceived?.find(scan, ledger);
    for (const [handler, limit] of scan.handlers(({ result }) => result === "failure")) {
      const identity = `failed ${formatHandler(handler)}`;
      // The failures of an outage are listed once its incident has ended.
      if (identities.has(failingIncidentKey(handler)) && !scan.known.has(identity)) continue;
      const search = await reuseOrSearch(clock, this.#searches.get(identity), () =>
        store.searchInvocations({
          ...handler,
          status: ["completed"],
          result: "failure",
          containing: ["isUnhandledFailure"],
          order: "newest",
          limit: HITS_MAX,
        }),
      );
      searches.set(identity, search);
      const seenUntil = ledger.acknowledgedFinding(identity)?.state?.newestFailureAt ?? 0;
      const hits = search.hits.filter(
        (hit) => (hit.columns.completedAt ?? 0) > seenUntil && unreceived?.covered.has(hit.id) !== true,
      );
      const failed: ListedFailure[] = [];
      const size = Math.max(1, Math.min(limit, LISTED_FAILURES_MAX));
      let read = 0;
      // The store cannot tell which failures were overtaken, so those must not hide the older ones.
      for (; read < hits.length && failed.length < size; read += size)
        failed.unshift(...(await readFailures(scan, hits.slice(read, read + size), unreceived)));
      if (failed.length === 0) continue;
      const unread = hits.slice(read).map(({ columns }) => columns.completedAt ?? 0);
      // A handler without its own meter has no failure rate, so it never gets a `failing` incident for permanent failures.
      const isSurge = meters.of(handler).handler === OVERFLOW_LABEL && hasBurst(hits);
      // A rejected event must send an alert even without first-failure alerts, because no handler has seen the event.
      const losesEvents =
        unreceived === undefined && failed.some(({ isInputRejected, isEvent }) => isInputRejected && isEvent);
      findings.push({
        ...failedFinding(handler, failed, unread, search.hits.length === HITS_MAX),
        identity,
        severity: isSurge || losesEvents ? "ticket" : "note",
      });
    }
    this.#searches = searches;
    // Keep the open incidents, so that they are not reported as resolved.
    const isNew = ({ identity }: Finding): number => Number(!scan.known.has(identity));
    const retained = findings
      .toSorted((a, b) => isNew(a) - isNew(b) || a.since - b.since)
      .slice(0, FINDINGS_MAX);
    return [...(unreceived?.findings ?? []), ...retained];
  }
}

function hasBurst(hits: readonly CallSearchHit[]): boolean {
  const times = hits.map(({ columns }) => columns.completedAt ?? 0).sort((a, b) => a - b);
  return times.some((at, index) => (times[index + SURGE_FAILURES_MIN - 1] ?? Infinity) - at <= HOUR);
}

/** Returns the hits that are still unhandled failures, oldest first. */
async function readFailures(
  scan: InvocationScan,
  hits: readonly CallSearchHit[],
  unreceived: UnreceivedFailures | undefined,
): Promise<ListedFailure[]> {
  const failed: ListedFailure[] = [];
  for await (const row of scan.rowsOf(hits.map((hit) => hit.id))) {
    const failure = toListedFailure(scan.engine.tables, row);
    if (failure !== undefined && unreceived?.isUndecided(row) !== true) failed.push(failure);
  }
  return failed.sort((a, b) => a.at - b.at);
}
