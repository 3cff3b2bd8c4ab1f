/** Collects the findings of all partitions in partition 0, and adds those that no single partition can make. */

import { HoldfastError } from "@holdfast/protocol";

import { type Engine, partitionNumbers, runJob, tryJobOnAll } from "../../runtime/index.ts";
import { collectWaits } from "../deadlocks/wait-graph.ts";
import { combineFindings, withLowerBounds, withoutPropagated, withRemoteCauses } from "./combine-findings.ts";
import type { FindingSource, TakeFindings } from "./detectors.ts";
import type { IncidentLedger } from "./ledger.ts";
import {
  ACKNOWLEDGE_JOB,
  FINDINGS_JOB,
  type FindingsRequest,
  type PartitionReport,
} from "./partition-findings.ts";
import { problemIdentity, unavailableFinding } from "./server-findings.ts";
import { deadlockFinding, findCycles, WAITS_JOB } from "./wait-cycles.ts";

export class MergedFindings implements FindingSource {
  readonly #engine: Engine;
  /** The reports of the last check. The report of a partition that did not respond is undefined. */
  #reports: ReadonlyArray<PartitionReport | undefined> = [];

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  async check(ledger: IncidentLedger): Promise<TakeFindings> {
    const engine = this.#engine;
    const reports = await tryJobOnAll(engine, FINDINGS_JOB, (partition) =>
      this.#requestFor(partition, ledger),
    );
    const own = withoutPropagated(
      combineFindings(reports.map((report) => report?.findings ?? [])),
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
    const waits = await collectWaits(engine, WAITS_JOB, unavailable.length > 0 ? [] : seeds);
    const deadlocks = (await findCycles(engine, waits)).map(deadlockFinding);
    // The outboxes for an unavailable partition are stuck for that same reason.
    const implied = unavailable.map((partition) =>
      problemIdentity({ code: "partition-outbox-stuck", partition }),
    );
    const awaitedRemotely = new Set(reports.flatMap((report) => [...(report?.awaitedRemotely ?? [])]));
    const findings = withRemoteCauses([...withLowerBounds(own, awaitedRemotely), ...deadlocks], waits).filter(
      ({ identity }) => !implied.includes(identity),
    );
    if (unavailable.length > 0) {
      findings.push(unavailableFinding(unavailable, engine.now()));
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
      await runJob(this.#engine, partition, ACKNOWLEDGE_JOB, { id, identity, calls });
    }
  }

  #requestFor(partition: number, ledger: IncidentLedger): FindingsRequest {
    const acknowledged = [...ledger.known()].flatMap(([identity, { acknowledgedAt }]) =>
      acknowledgedAt === undefined ? [] : [[identity, acknowledgedAt] as const],
    );
    const elsewhere = this.#reports.flatMap((report, each) =>
      each === partition ? [] : (report?.failing ?? []),
    );
    return { acknowledged: new Map(acknowledged), elsewhere };
  }
}
