/**
 * Decides which failures send a first-failure alert, and which incident lists them. Such a failure needs repair, neither its
 * original request nor an `onFailure` handler received it, and it is neither marked as expected nor acknowledged.
 *
 * The search finds a failure while its journal is retained. Afterward, the `ExpiredFailureTracker` holds it until the ledger has
 * its record. The record stays in the incident until an acknowledgement.
 */

import { isUnreceivedFailure } from "@holdfast/engine";
import { SECOND } from "@holdfast/protocol";

import { readExpectedFailures } from "../../admin/index.ts";
import { failureRecordKey, type FailureSummary } from "../../base/index.ts";
import { addToRecords, compareFailures, isRecorded } from "./expired-failure-records.ts";
import { type Finding, formatHandler } from "./finding.ts";
import type { IncidentCall, InvocationScan } from "./invocation-scan.ts";
import { CLOSED_RETENTION_MS, type IncidentLedger, listedIds } from "./ledger.ts";
import { UnreceivedFailureSearch } from "./unreceived-failure-search.ts";
import { readRetainedFailures, unreceivedFinding } from "./unreceived-finding.ts";

const IDENTITY_PREFIX = "unreceived ";
/** The time that a receipt has to arrive. It applies to all failures, so that an acknowledgement never hides an unlisted one. */
const RECEIPT_MS = 5 * SECOND;
/** Further handlers share one incident, so that an outage neither floods the receivers nor leaves a handler unreported. */
const HANDLERS_MAX = 10;
const OTHER_HANDLERS = `${IDENTITY_PREFIX}other handlers`;

export type UnreceivedFailures = {
  readonly findings: readonly Finding[];
  /** The IDs of the failures that no other incident may list, because this detector lists them or has listed them. */
  readonly covered: ReadonlySet<string>;
  /** Returns true if a later check will decide which incident lists the failure. */
  readonly isUndecided: (row: IncidentCall) => boolean;
};

export class UnreceivedFailureDetector {
  readonly #search = new UnreceivedFailureSearch();

  /** Returns undefined while the cluster writes an earlier format. Partition 0 may then lack the procedure that reads the marks. */
  async find(scan: InvocationScan, ledger: IncidentLedger): Promise<UnreceivedFailures | undefined> {
    const { engine, now } = scan;
    if (!engine.tables.hasBehavior("failureReceipts")) return undefined;
    const tracker = engine.meters.expiredFailures;
    const settledAt = now - RECEIPT_MS;
    const known = [...scan.known].flatMap(([identity, { finding }]) =>
      identity.startsWith(IDENTITY_PREFIX) ? [finding] : [],
    );
    const found = await this.#search.find(
      scan,
      known.flatMap(({ invocations = [] }) => invocations),
      settledAt,
    );
    // A resolved incident can still have an earlier version of a record.
    const versions = known.flatMap(({ state }) => state?.expired ?? []).toSorted(compareFailures);
    const stored = [...new Map(versions.map((record) => [failureRecordKey(record), record])).values()];
    const tracked = tracker.all().filter(({ at }) => at <= settledAt);
    const all = [...found, ...stored, ...tracked];
    const isExpected = all.length === 0 ? undefined : await readExpectedFailures(engine);
    const isUnmarked = ({ kind }: FailureSummary): boolean => isExpected?.(kind) !== true;
    const sharedHandlers = findSharedHandlers(scan, all.filter(isUnmarked));
    const isAcknowledged = createAcknowledgementTest(scan, ledger, sharedHandlers);
    const isOpen = (failure: FailureSummary): boolean =>
      failure.at <= settledAt && isUnmarked(failure) && !isAcknowledged(failure);
    const retained = Map.groupBy(found.filter(isOpen), identityOf);

    const findings: Finding[] = [];
    const addFinding = async (identity: string, handlers: readonly string[]): Promise<void> => {
      const candidates = handlers.flatMap((each) => retained.get(each) ?? []).toSorted(compareFailures);
      const failures = await readRetainedFailures(scan, candidates.toReversed());
      // The tracker is read after the rows, so that it has every failure whose journal was removed in the meantime.
      const isOwn = (failure: FailureSummary): boolean =>
        handlers.includes(identityOf(failure)) && isOpen(failure);
      const isUnlisted = (failure: FailureSummary): boolean =>
        failures.listed.every((each) => compareFailures(each, failure) !== 0);
      const expired = addToRecords(stored.filter(isOwn), tracker.all().filter(isOwn).filter(isUnlisted));
      const finding = unreceivedFinding(failures, expired, identity === OTHER_HANDLERS, now);
      if (finding !== undefined) findings.push({ ...finding, identity });
    };
    // Open incidents come first, so that they are not reported as resolved.
    const isNew = (identity: string): number => Number(!scan.known.has(identity));
    const identities = new Set(all.filter(isOpen).toSorted(compareFailures).toReversed().map(identityOf));
    const others: string[] = [];
    for (const identity of [...identities].toSorted((a, b) => isNew(a) - isNew(b)))
      if (sharedHandlers.has(identity) || findings.length === HANDLERS_MAX) others.push(identity);
      else await addFinding(identity, [identity]);
    await addFinding(OTHER_HANDLERS, others);

    // This check can still fail, so a listed failure stays in the tracker until the ledger has it.
    const listed = findings.flatMap(({ state }) => state?.expired ?? []);
    for (const failure of tracked)
      if (isRecorded(stored, failure) || !isRecorded(listed, failure)) tracker.delete(failure);
    return {
      findings,
      covered: new Set(found.filter(isUnmarked).map(({ id }) => id)),
      isUndecided: (row) => isUnreceivedFailure(row) && !this.#search.hasExamined(row.id, row.completedAt),
    };
  }
}

function identityOf({ kind }: FailureSummary): string {
  return IDENTITY_PREFIX + formatHandler(kind);
}

/** A handler stays in the shared incident while that lists one of its failures, because its own would announce them again. */
function findSharedHandlers({ known }: InvocationScan, failures: readonly FailureSummary[]): Set<string> {
  const ids = new Set(listedIds(known.get(OTHER_HANDLERS)?.finding ?? {}));
  return new Set(failures.filter(({ id }) => ids.has(id)).map(identityOf));
}

/**
 * An acknowledgement covers the failures up to the newest one that its incident listed. The shared incident does not store its
 * handlers, and the ledger forgets old incidents, so both limits apply to all handlers, but never to what an open incident lists.
 */
function createAcknowledgementTest(
  { known, now }: InvocationScan,
  ledger: IncidentLedger,
  sharedHandlers: ReadonlySet<string>,
): (failure: FailureSummary) => boolean {
  const seenUntil = (identity: string): number =>
    ledger.acknowledgedFinding(identity)?.state?.newestFailureAt ?? 0;
  const allSeenUntil = Math.max(seenUntil(OTHER_HANDLERS), now - CLOSED_RETENTION_MS);
  return (failure) => {
    const identity = identityOf(failure);
    const listedFrom =
      known.get(sharedHandlers.has(identity) ? OTHER_HANDLERS : identity)?.finding.since ?? Infinity;
    return failure.at <= seenUntil(identity) || (failure.at <= allSeenUntil && failure.at < listedFrom);
  };
}
