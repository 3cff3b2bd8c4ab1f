/**
 * Runs the detectors of one partition whenever partition 0 checks for incidents. The partition's own ledger only keeps the
 * state of its detectors. Operators and receivers see the ledger of `MergedDetectors`.
 */

import { HoldfastError } from "@holdfast/protocol";

import { serialQueue } from "../../base/index.ts";
import {
  type Engine,
  type PartitionJob,
  partitionNumbers,
  runJobInPartition,
  serveRemoteJob,
  tryBroadcastJob,
} from "../../runtime/index.ts";
import { AlertStore } from "../alerts/alert-store.ts";
import { collectWaitGraph, readWaitGraph, WaitGraphSampler } from "../deadlocks/wait-graph.ts";
import {
  mergeIncidentFindings,
  markImpactLowerBounds,
  dropPropagatedFindings,
  withRemoteWaitFindings,
} from "./combine-findings.ts";
import {
  IncidentDetectors,
  type DetectorDeps,
  type IncidentDetector,
  type TakeFindings,
} from "./detectors.ts";
import { mergeFindings, type Finding, type KnownIncident } from "./finding.ts";
import { InvocationScan, type FailingCallSample, type SharedScanData } from "./invocation-scan.ts";
import { IncidentLedger } from "./ledger.ts";
import { problemIncidentKey, partitionDownFinding } from "./server-findings.ts";
import { CALLER_OUTCOMES_JOB, readCallerOutcomes } from "./survived-failures.ts";
import { waitCycleFinding, findWaitCycles, toWaitNode, WAIT_GRAPH_JOB } from "./wait-cycles.ts";

export type IncidentFindingsRequest = {
  /** The time of each acknowledgement, by identity. */
  readonly acknowledged: ReadonlyMap<string, number>;
  readonly elsewhere: SharedScanData["elsewhere"];
};
export type PartitionFindingsReport = Pick<SharedScanData, "failing" | "failedAt" | "awaitedRemotely"> & {
  readonly findings: readonly Finding[];
  /** The starting points for the deadlock search. */
  readonly waiting: readonly string[];
};
/** `id` names the merged incident. `calls` is the count that this partition has reported, or undefined to reopen its part. */
type Acknowledgement = { readonly id: string; readonly identity: string; readonly calls: number | undefined };

export const INCIDENT_FINDINGS_JOB: PartitionJob<IncidentFindingsRequest, PartitionFindingsReport> = {
  job: "findings",
};
export const ACK_INCIDENT_JOB: PartitionJob<Acknowledgement, void> = { job: "acknowledge" };

export class PartitionDetectors {
  readonly #engine: Engine;
  readonly #ledger: IncidentLedger;
  readonly #detectors: IncidentDetectors;
  readonly #store: AlertStore;
  readonly #sample = new WaitGraphSampler();
  readonly #closing = new AbortController();
  /** Checks and acknowledgements run one at a time. */
  readonly #enqueue = serialQueue();

  constructor(engine: Engine, sources: DetectorDeps) {
    this.#engine = engine;
    this.#ledger = new IncidentLedger(engine.tables, engine.now());
    this.#detectors = new IncidentDetectors(engine, sources);
    this.#store = new AlertStore(engine);
    const { signal } = this.#closing;
    serveRemoteJob(engine, signal, INCIDENT_FINDINGS_JOB, (request) =>
      this.#enqueue(() => this.#check(request)),
    );
    serveRemoteJob(engine, signal, ACK_INCIDENT_JOB, (request) =>
      this.#enqueue(() => this.#acknowledge(request)),
    );
    serveRemoteJob(engine, signal, CALLER_OUTCOMES_JOB, (ids) => readCallerOutcomes(engine, ids));
    serveRemoteJob(engine, signal, WAIT_GRAPH_JOB, (request) => readWaitGraph(engine, request, toWaitNode));
  }

  [Symbol.dispose](): void {
    this.#closing.abort();
  }

  async #check({ acknowledged, elsewhere }: IncidentFindingsRequest): Promise<PartitionFindingsReport> {
    const [engine, ledger] = [this.#engine, this.#ledger];
    this.#store.flush(ledger.followAcknowledgements(engine.now()).changes);
    const known = new Map<string, KnownIncident>(ledger.known());
    for (const [identity, acknowledgedAt] of acknowledged) {
      const own = known.get(identity);
      if (own !== undefined) known.set(identity, { ...own, acknowledgedAt });
    }
    const sharing = {
      elsewhere,
      failing: new Map<string, FailingCallSample>(),
      failedAt: new Map<string, string>(),
      awaitedRemotely: new Set<string>(),
    };
    const take = await this.#detectors.check(ledger, () => new InvocationScan(engine, known, sharing));
    const waiting = await this.#sample.next(engine);
    if (this.#closing.signal.aborted) throw new HoldfastError("shutting-down");
    const { findings, changes } = take();
    this.#store.flush([...ledger.update(findings, engine.now()).changes, ...changes]);
    return {
      findings: mergeFindings(findings),
      waiting,
      failing: sharing.failing,
      failedAt: sharing.failedAt,
      awaitedRemotely: sharing.awaitedRemotely,
    };
  }

  /** Closes or reopens this partition's part of an incident. The note of the acknowledgement links the part to the incident. */
  async #acknowledge({ id, identity, calls }: Acknowledgement): Promise<void> {
    const [engine, ledger] = [this.#engine, this.#ledger];
    const part =
      calls === undefined
        ? ledger.healed().find(({ acknowledged }) => acknowledged?.note === id)
        : ledger.open().find((incident) => ledger.identityOf(incident.id) === identity);
    if (part === undefined) return;
    if (calls !== undefined && part.calls > calls)
      throw new HoldfastError("incident-changed", { id, reason: "has grown since the last check" });
    const pending = ledger.prepareAcknowledgement(
      part.id,
      calls === undefined ? undefined : { note: id },
      engine.now(),
    );
    if (pending === undefined) return;
    // A change that the engine rejected earlier would overwrite the acknowledgement if it were retried later.
    this.#store.flush();
    await engine.propose({ kind: "keep-documents" }, [pending.change]);
    pending.apply();
    this.#store.flush(ledger.followAcknowledgements(engine.now()).changes);
  }
}

// Collects the findings of all partitions in partition 0, and adds those that no single partition can make.

export class MergedDetectors implements IncidentDetector {
  readonly #engine: Engine;
  /** The reports of the last check. The report of a partition that did not respond is undefined. */
  #reports: ReadonlyArray<PartitionFindingsReport | undefined> = [];

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  async check(ledger: IncidentLedger): Promise<TakeFindings> {
    const engine = this.#engine;
    const reports = await tryBroadcastJob(engine, INCIDENT_FINDINGS_JOB, (partition) =>
      this.#requestFor(partition, ledger),
    );
    const own = dropPropagatedFindings(
      mergeIncidentFindings(reports.map((report) => report?.findings ?? [])),
      new Map(reports.flatMap((report) => [...(report?.failedAt ?? [])])),
    );
    const open = ledger.openFindings();
    // Start with the known deadlocks, because the sample of waiting invocations changes with every check.
    const seeds = [
      ...open.flatMap(({ kind, callIds = [] }) => (kind === "deadlock" ? callIds : [])),
      ...own.flatMap(({ kind, callIds = [] }) => (kind === "queue" ? callIds.slice(0, 1) : [])),
      ...reports.flatMap((report) => report?.waiting ?? []),
    ];
    const unavailable = reports.flatMap((report, partition) => (report === undefined ? [partition] : []));
    const waits = await collectWaitGraph(engine, WAIT_GRAPH_JOB, unavailable.length > 0 ? [] : seeds);
    const deadlocks = (await findWaitCycles(engine, waits)).map(waitCycleFinding);
    // The outboxes for an unavailable partition are stuck for that same reason.
    const implied = unavailable.map((partition) =>
      problemIncidentKey({ code: "partition-outbox-stuck", partition }),
    );
    const awaitedRemotely = new Set(reports.flatMap((report) => [...(report?.awaitedRemotely ?? [])]));
    const findings = withRemoteWaitFindings(
      [...markImpactLowerBounds(own, awaitedRemotely), ...deadlocks],
      waits,
    ).filter(({ identity }) => !implied.includes(identity));
    if (unavailable.length > 0) {
      findings.push(partitionDownFinding(unavailable, engine.now()));
      // The cause of an incident may be in the partition that did not respond, so no incident is resolved.
      const found = new Set(findings.map(({ identity }) => identity));
      findings.push(...open.filter(({ identity }) => !found.has(identity)));
    }
    this.#reports = reports;
    return () => ({ findings, changes: [] });
  }

  /** Each partition would otherwise report its part again. It rejects the acknowledgement if that part has grown. */
  async beforeAcknowledgement(id: string, identity: string, isAcknowledged: boolean): Promise<void> {
    const partitions = partitionNumbers(this.#engine);
    const missing = partitions.find((partition) => this.#reports[partition] === undefined);
    if (missing !== undefined) {
      const hint =
        "Nothing was changed. List the incidents again when all partitions respond, and then retry.";
      throw new HoldfastError("partition-unavailable", { partition: missing }, { hint });
    }
    for (const partition of partitions) {
      const part = this.#reports[partition]?.findings.find((finding) => finding.identity === identity);
      const calls = isAcknowledged ? (part?.calls ?? 0) : undefined;
      await runJobInPartition(this.#engine, partition, ACK_INCIDENT_JOB, { id, identity, calls });
    }
  }

  #requestFor(partition: number, ledger: IncidentLedger): IncidentFindingsRequest {
    const acknowledged = [...ledger.known()].flatMap(([identity, { acknowledgedAt }]) =>
      acknowledgedAt === undefined ? [] : [[identity, acknowledgedAt] as const],
    );
    const elsewhere = this.#reports.flatMap((report, each) =>
      each === partition ? [] : (report?.failing ?? []),
    );
    return { acknowledged: new Map(acknowledged), elsewhere };
  }
}
