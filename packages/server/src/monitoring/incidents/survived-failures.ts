/**
 * Lists the permanent failures whose calling handler received the error and then succeeded, as after `Promise.allSettled`. The caller
 * may have used a fallback, so they do not need repair, and bulk restarts skip them. An acknowledgement hides the listed failures.
 */

import {
  endingOf,
  findSuccessorRestartId,
  needsAttention,
  overtakingStop,
  wasTerminated,
  handlingCallerOf,
  invocationTags,
} from "@holdfast/engine";
import { countNoun, redactFailureMessage } from "@holdfast/protocol";

import { type EngineAccess, type PartitionJob, tryPartitionJob } from "../../runtime/index.ts";
import {
  consoleHref,
  failingIncidentKey,
  type Finding,
  formatHandler,
  type HandlerName,
  shortenText,
} from "./finding.ts";
import { affectedTags, type InvocationScan, type ScannedCall, tenantPhrase } from "./invocation-scan.ts";
import type { IncidentLedger } from "./ledger.ts";
import { inspectCallLink } from "./suggested-actions.ts";

/** With those of `unhandled-failures.ts`, this leaves room in the ledger for other notes. */
const FINDINGS_MAX = 20;
/** The number of a handler's newest failures that are examined, and the number that an incident lists. */
const HITS_MAX = 500;
const LISTED_MAX = 200;

type Received = Pick<ScannedCall, "id" | "tags"> & {
  readonly at: number;
  readonly message: string;
  readonly caller: string;
};
/** The failures of one handler that a caller received. `isPart` is true if there may be more. */
type Sample = { readonly handler: HandlerName; readonly failures: Received[]; readonly isPart: boolean };
/** For each completed caller that is retained, the time of its success, or false if it did not succeed. */
type CallerOutcomes = ReadonlyMap<string, number | false>;

export const CALLER_OUTCOMES_JOB: PartitionJob<readonly string[], CallerOutcomes> = {
  job: "caller-outcomes",
};

export class SurvivedFailureDetector {
  /** The failures among the last check's hits that can never be listed. Their rows are not read again. */
  #excluded = new Set<string>();

  /** `earlier` has the findings of the other detectors. */
  async find(scan: InvocationScan, ledger: IncidentLedger, earlier: readonly Finding[]): Promise<Finding[]> {
    const identities = new Set(earlier.map(({ identity }) => identity));
    const excluded = new Set<string>();
    const samples: Sample[] = [];
    for (const [handler, limit] of scan.handlers(({ result }) => result === "failure"))
      // The failures of an outage are listed once its incident has ended.
      if (!identities.has(failingIncidentKey(handler)) || scan.known.has(identityOf(handler)))
        samples.push(await this.#sample(scan, handler, limit, excluded));
    const callers = new Set(samples.flatMap(({ failures }) => failures.map(({ caller }) => caller)));
    const outcomes = await collectCallerOutcomes(scan.engine, [...callers]);
    const findings: Finding[] = [];
    for (const sample of samples) {
      const identity = identityOf(sample.handler);
      const previous = scan.known.get(identity)?.finding;
      const listed = new Set(previous?.invocations);
      // The caller's success reveals a failure, so an acknowledgement covers the callers that had succeeded by then.
      const seenUntil = ledger.acknowledgedFinding(identity)?.state?.newestFailureAt ?? 0;
      let newest = Math.max(seenUntil, previous?.state?.newestFailureAt ?? 0);
      const survived: Received[] = [];
      for (const failure of sample.failures) {
        const succeededAt = outcomes.get(failure.caller);
        if (succeededAt === false) excluded.add(failure.id);
        // A listed failure stays when its caller expires, which a success does earlier than a failure.
        else if (listed.has(failure.id) || (succeededAt ?? 0) > seenUntil) {
          survived.push(failure);
          newest = Math.max(newest, succeededAt ?? 0);
        } else if (succeededAt !== undefined) excluded.add(failure.id);
      }
      if (survived.length > 0) findings.push(findingOf({ ...sample, failures: survived }, newest));
    }
    this.#excluded = excluded;
    // Keep the open incidents, so that they are not reported as resolved.
    const isNew = ({ identity }: Finding): number => Number(!scan.known.has(identity));
    return findings.toSorted((a, b) => isNew(a) - isNew(b) || a.since - b.since).slice(0, FINDINGS_MAX);
  }

  /** Reads the failures that the handler's incident lists, and up to `limit` others. */
  async #sample(
    scan: InvocationScan,
    handler: HandlerName,
    limit: number,
    excluded: Set<string>,
  ): Promise<Sample> {
    const { store, tables } = scan.engine;
    const query = { ...handler, status: ["completed"], result: "failure" } as const;
    const hits = await store.searchInvocations({ ...query, order: "newest", limit: HITS_MAX });
    const listed = new Set(scan.known.get(identityOf(handler))?.finding.invocations);
    const others: string[] = [];
    for (const { id } of hits)
      if (this.#excluded.has(id)) excluded.add(id);
      else if (!listed.has(id)) others.push(id);
    const failures: Received[] = [];
    for (const ids of [[...listed], others.slice(0, limit)])
      for await (const row of scan.rowsOf(ids)) {
        const { id, result, completedAt: at } = row;
        const caller = handlingCallerOf(row);
        const tags = invocationTags(row);
        if (caller === undefined || result?.kind !== "failure" || wasTerminated(row)) excluded.add(id);
        else if (
          findSuccessorRestartId(tables, row) === undefined &&
          overtakingStop(tables, row) === undefined &&
          !needsAttention(tables, row)
        )
          failures.push({ id, at, tags, caller, message: shortenText(redactFailureMessage(result.failure)) });
      }
    return { handler, failures, isPart: hits.length === HITS_MAX || others.length > limit };
  }
}

/** Omits the callers in a partition that does not respond, so their failures are listed by a later check. */
async function collectCallerOutcomes(engine: EngineAccess, ids: readonly string[]): Promise<CallerOutcomes> {
  const byPartition = Map.groupBy(ids, (id) => engine.tables.partitions.remoteOwnerOf(id));
  const parts = await Promise.all(
    Array.from(byPartition, ([partition, own]) =>
      partition === undefined
        ? readCallerOutcomes(engine, own)
        : tryPartitionJob(engine, partition, CALLER_OUTCOMES_JOB, own),
    ),
  );
  return new Map(parts.flatMap((part) => [...(part ?? [])]));
}

export async function readCallerOutcomes(
  engine: EngineAccess,
  ids: readonly string[],
): Promise<CallerOutcomes> {
  const outcomes = new Map<string, number | false>();
  for (const id of ids) {
    await engine.pause();
    const row = engine.tables.invocations.get(id);
    if (row?.status === "completed") outcomes.set(id, endingOf(row) === "succeeded" && row.completedAt);
  }
  return outcomes;
}

function identityOf(handler: HandlerName): string {
  return `survived ${formatHandler(handler)}`;
}

/** `newestFailureAt` is the time at which the last of the callers succeeded. */
function findingOf({ handler, failures, isPart }: Sample, newestFailureAt: number): Finding {
  const sorted = failures.toSorted((a, b) => a.at - b.at || (a.id < b.id ? -1 : 1));
  const { id, message, caller } = sorted.at(-1) as Received;
  const calls = sorted.length;
  const list = { ...handler, result: "failure" };
  const tags = affectedTags(sorted, list);
  return {
    identity: identityOf(handler),
    kind: "failed",
    severity: "note",
    requiresAcknowledgement: true,
    ...handler,
    since: (sorted[0] as Received).at,
    title: `Calls to ${formatHandler(handler)} failed, but their callers succeeded`,
    impact: `${isPart ? "At least " : ""}${countNoun(calls, "call")}${tenantPhrase(tags, isPart)} failed permanently`,
    cause: message,
    outlook:
      "These calls are not retried, and a bulk restart skips them, because their callers may have used a fallback. " +
      "If their work is still needed, restart them by ID. Otherwise, acknowledge this incident",
    calls,
    invocations: sorted.slice(-LISTED_MAX).map((each) => each.id),
    tags,
    page: calls === 1 ? consoleHref(["invocations", id]) : consoleHref(["invocations"], list),
    actions: [
      inspectCallLink(calls === 1 ? "Inspect the call" : "Inspect a recent call", id),
      inspectCallLink("Inspect its caller", caller),
    ],
    state: { newestFailureAt },
  };
}
