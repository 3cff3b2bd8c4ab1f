/**
 * Collects the unreceived failures that still need repair when their journals are removed, because no search can find them
 * afterward. It also observes recovery, because the process may have died before it stored their incident. Each failure is a
 * separate entry, because a receipt can still delete it.
 */

import { findSuccessorRestartId, needsAttention, type Tables } from "@holdfast/engine";

import { type FailureSummary, mostRedundantFailure, summarizeUnreceivedFailure } from "./failure-summary.ts";

/** The limit for each handler. No check empties the tracker of a follower. */
const FAILURES_MAX = 300;

export class ExpiredFailureTracker {
  readonly #byHandler = new Map<string, Map<string, FailureSummary>>();
  /** A webhook's provider does not count as a caller, so a receipt does not apply to these failures. */
  readonly #ofWebhooks = new WeakSet<FailureSummary>();

  /** Call before the journal is removed. */
  record(tables: Tables, id: string): void {
    const row = tables.invocations.get(id);
    // A restart that is in flight reports its own failure.
    if (
      row === undefined ||
      !needsAttention(tables, row) ||
      findSuccessorRestartId(tables, row) !== undefined
    )
      return;
    const name = `${row.target.service}/${row.target.handler}`;
    const failures = this.#byHandler.get(name) ?? new Map<string, FailureSummary>();
    const failure = summarizeUnreceivedFailure(tables, row);
    if (failure === undefined) return;
    if (tables.invocationSettings(row).manifest?.verifies === true) this.#ofWebhooks.add(failure);
    this.#byHandler.set(name, failures.set(id, failure));
    if (failures.size > FAILURES_MAX) this.delete(mostRedundantFailure([...failures.values()]));
  }

  recordReceipt(id: string): void {
    const failure = this.#get(id);
    if (failure !== undefined && !this.#ofWebhooks.has(failure)) this.delete(failure);
  }

  #get(id: string): FailureSummary | undefined {
    for (const failures of this.#byHandler.values()) if (failures.has(id)) return failures.get(id);
    return undefined;
  }

  all(): FailureSummary[] {
    return [...this.#byHandler.values()].flatMap((failures) => [...failures.values()]);
  }

  delete({ id, kind }: FailureSummary): void {
    const name = `${kind.service}/${kind.handler}`;
    const failures = this.#byHandler.get(name);
    if (failures?.delete(id) === true && failures.size === 0) this.#byHandler.delete(name);
  }
}
