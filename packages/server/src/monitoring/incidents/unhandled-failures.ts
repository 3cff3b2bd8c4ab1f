/**
 * Lists the failures of each handler that need repair or whose cleanup failed, however few they are. The engine marks such a
 * failure until a restart succeeds or its journal is removed. An acknowledgement hides the failures that the incident listed.
 */

import { hasUnreportedCleanupFailure, isInputRejection, needsAttention } from "@holdfast/engine";
import { countNoun, HOUR, type IncidentAction, type InvocationStatus, MINUTE } from "@holdfast/protocol";
import type { CallSearchHit } from "@holdfast/storage";

import { OVERFLOW_LABEL } from "../../base/index.ts";
import { SURGE_FAILURES_MIN } from "./failure-surges.ts";
import {
  failingIncidentKey,
  formatHandler,
  consoleHref,
  shortenText,
  type Finding,
  type HandlerName,
} from "./finding.ts";
import { affectedTags, tenantPhrase, type ScannedCall, type InvocationScan } from "./invocation-scan.ts";
import type { IncidentLedger } from "./ledger.ts";
import { inspectCallLink, callListLink, suggestPage, toCliArguments } from "./suggested-actions.ts";

/** Half of the ledger's room for notes. */
const FINDINGS_MAX = 50;
/** The number of failures of a handler that are counted, and the number of those whose rows are read. */
const HITS_MAX = 500;
const ROWS_MAX = 100;
/** A search may read all failures of its handler, so its result is reused for this multiple of its duration, up to a maximum. */
const INTERVAL_FACTOR = 200;
const INTERVAL_MS_MAX = MINUTE;
const COMPLETED: readonly InvocationStatus[] = ["completed"];

type Search = { readonly hits: readonly CallSearchHit[]; readonly freshUntil: number };
type Failed = Pick<ScannedCall, "id" | "tags"> & {
  readonly at: number;
  readonly message: string;
  readonly isOutdated: boolean;
  /** True if the schema rejected the input, so that the handler never ran. */
  readonly isInputRejected: boolean;
  readonly isEvent: boolean;
};

export class UnhandledFailureDetector {
  #searches = new Map<string, Search>();

  /** `earlier` has the findings of the other detectors. */
  async find(scan: InvocationScan, ledger: IncidentLedger, earlier: readonly Finding[]): Promise<Finding[]> {
    const identities = new Set(earlier.map(({ identity }) => identity));
    const searches = new Map<string, Search>();
    const findings: Finding[] = [];
    for (const [handler, limit] of scan.handlers(({ result }) => result === "failure")) {
      const identity = `failed ${formatHandler(handler)}`;
      // The failures of an outage are listed once its incident has ended.
      if (identities.has(failingIncidentKey(handler)) && !scan.known.has(identity)) continue;
      const search = await this.#search(scan, handler);
      searches.set(formatHandler(handler), search);
      const seenUntil = ledger.acknowledgedFinding(identity)?.state?.newestFailureAt ?? 0;
      const hits = search.hits.filter(({ columns }) => (columns.completedAt ?? 0) > seenUntil);
      const failed: Failed[] = [];
      const size = Math.max(1, Math.min(limit, ROWS_MAX));
      let read = 0;
      // The store cannot tell which failures were overtaken, so those must not hide the older ones.
      for (; read < hits.length && failed.length < size; read += size)
        failed.unshift(...(await readFailures(scan, hits.slice(read, read + size))));
      if (failed.length === 0) continue;
      const unread = hits.slice(read).map(({ columns }) => columns.completedAt ?? 0);
      const finding = findingOf(identity, handler, failed, unread, hits.length === HITS_MAX);
      // A handler without its own meter has no failure rate, so it never gets a `failing` incident for permanent failures.
      const isUnmetered = scan.engine.meters.of(handler).handler === OVERFLOW_LABEL;
      findings.push(isUnmetered && hasBurst(hits) ? { ...finding, severity: "ticket" } : finding);
    }
    this.#searches = searches;
    // Keep the open incidents, so that they are not reported as resolved.
    const isNew = ({ identity }: Finding): number => Number(!scan.known.has(identity));
    return findings.toSorted((a, b) => isNew(a) - isNew(b) || a.since - b.since).slice(0, FINDINGS_MAX);
  }

  async #search({ engine: { clock, store } }: InvocationScan, handler: HandlerName): Promise<Search> {
    const began = clock.elapsed();
    const last = this.#searches.get(formatHandler(handler));
    if (last !== undefined && began < last.freshUntil) return last;
    const hits = await store.searchInvocations({
      ...handler,
      status: COMPLETED,
      result: "failure",
      containing: ["isUnhandledFailure"],
      order: "newest",
      limit: HITS_MAX,
    });
    const ended = clock.elapsed();
    return { hits, freshUntil: ended + Math.min(INTERVAL_MS_MAX, INTERVAL_FACTOR * (ended - began)) };
  }
}

function hasBurst(hits: readonly CallSearchHit[]): boolean {
  const times = hits.map(({ columns }) => columns.completedAt ?? 0).sort((a, b) => a - b);
  return times.some((at, index) => (times[index + SURGE_FAILURES_MIN - 1] ?? Infinity) - at <= HOUR);
}

/** Returns the hits that are still unhandled failures, oldest first. */
async function readFailures(scan: InvocationScan, hits: readonly CallSearchHit[]): Promise<Failed[]> {
  const failed: Failed[] = [];
  for await (const row of scan.rowsOf(hits.map((hit) => hit.id))) {
    const { id, completedAt, extras = {}, result, source } = row;
    if (result?.kind !== "failure" || !needsAttention(scan.engine.tables, row)) continue;
    const isOutdated = extras.isOutdated === true;
    // An outdated restart can be repeated only from the journal of its original.
    if (isOutdated && !scan.engine.tables.invocations.get(source.id)?.journalLength) continue;
    failed.push({
      id,
      at: completedAt,
      tags: extras.tags,
      message:
        (hasUnreportedCleanupFailure(row) ? "Cleanup after a cancellation failed: " : "") +
        shortenText(result.failure.message),
      isOutdated,
      // A handler that rethrows the rejection of a callee has more commands than Input and Output.
      isInputRejected: row.commandCount <= 2 && isInputRejection(result, row.restateVersion !== 0),
      isEvent: source.kind === "event",
    });
  }
  return failed.sort((a, b) => a.at - b.at);
}

/** Selects by filter, because a restart by ID would also run work that has since been cancelled or replaced. */
function suggestRestartPreview(filter: Readonly<Record<string, string>>): IncidentAction {
  const args = ["invocations", "restart", ...toCliArguments(filter), "--from", "failed", "--dry-run"];
  return {
    ...suggestPage("Preview a restart", consoleHref(["invocations"], filter), ...args),
    caution:
      "Correct the schema or the input first. The preview also includes the handler's other failures. To apply it, replace --dry-run with --yes.",
  };
}

/** `unread` has the completion times of the failures whose rows were not read. */
function findingOf(
  identity: string,
  handler: HandlerName,
  failed: readonly Failed[],
  unread: readonly number[],
  isPart: boolean,
): Finding {
  const times = [...failed.map(({ at }) => at), ...unread];
  const calls = times.length;
  const list = { ...handler, result: "failure" };
  const tags = affectedTags(failed, list);
  const outdated = failed.filter(({ isOutdated }) => isOutdated);
  const rejected = failed.filter(({ isInputRejected }) => isInputRejected);
  const { id, message } = outdated.at(-1) ?? rejected.at(-1) ?? (failed.at(-1) as Failed);
  const remedy =
    outdated.length === 0
      ? ""
      : `. ${countNoun(outdated.length, "restart")} did not run because state had changed. If the kept results do not depend on that state, restart with --from failed --reread-state`;
  return {
    identity,
    kind: "failed",
    // The sender of a rejected event received no error, and no handler has seen the event.
    severity: rejected.some(({ isEvent }) => isEvent) ? "ticket" : "note",
    requiresAcknowledgement: true,
    ...handler,
    since: Math.min(...times),
    title: `${formatHandler(handler)} has permanent failures that have not been repaired`,
    impact: `${isPart ? "At least " : ""}${countNoun(calls, "call")}${tenantPhrase(tags, unread.length > 0)} failed permanently`,
    cause: message,
    outlook: `Failed calls are not retried, and can be restarted only while their journals are retained${remedy}`,
    calls,
    invocations: failed.map((each) => each.id),
    tags,
    page: calls === 1 ? consoleHref(["invocations", id]) : consoleHref(["invocations"], list),
    actions: [
      ...(rejected.length === 0 ? [] : [suggestRestartPreview(list)]),
      inspectCallLink(calls === 1 ? "Inspect the call" : "Inspect a recent call", id),
      ...(calls === 1 ? [] : [callListLink("List all failures of the handler", list)]),
    ],
    state: { newestFailureAt: Math.max(...times) },
  };
}
