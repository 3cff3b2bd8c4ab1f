/**
 * Executes rollbacks. A single record routes new calls to the target, extends the release history, and stores the audit
 * entry and the rollback order. The order is a stored request to move the in-flight invocations. After a crash, either
 * nothing has happened, or the next process finds the order and resumes it. The order is removed when no potentially
 * compatible invocation remains, or when new calls are routed to another release.
 *
 * Partition 0 stores the order, and runs each round in all partitions. It keeps the order until all of them have finished.
 */

import {
  checkCanRunOnDeployment,
  releaseHistory,
  deployedRelease,
  hasUnstoredResult,
  type Invocation,
  type RecordBody,
  type Tables,
  isPausedByOperator,
} from "@holdfast/engine";
import {
  type AuditEntry,
  VerdictAggregator,
  HoldfastError,
  isUncheckableFinding,
  type ReplayFinding,
  type RollBack,
  TagCounter,
  type Verdict,
} from "@holdfast/protocol";

import { shape, DocumentCodec } from "../../../base/index.ts";
import { rejectionToError } from "../../../ingress/index.ts";
import {
  auditEntryWrite,
  type DeployedCode,
  readDocument,
  type EngineAccess,
  listDocuments,
  type PartitionJob,
  broadcastJob,
} from "../../../runtime/index.ts";
import { auditToLogEntry } from "../access/operator-action-log.ts";
import type { OperatorInfo } from "../access/operator-auth.ts";
import type { BulkJobDeps } from "../bulk/bulk-actions.ts";
import { runCompatCheck, type CompatOptions } from "../check/compatibility-check.ts";
import { mergeCompatGroups, mergeCheckTags } from "../check/merge-reports.ts";
import { toReplayCheckCallRef } from "../check/replay-cases.ts";
import { sumBy } from "../pagination/merge-pages.ts";
import { moveInvocations } from "../versions/move-invocations.ts";

// The stored form of a rollback request (an order).

/** The in-flight invocations of `service` on the deployment `from`. */
export type RollbackFromDeployment = { readonly service: string; readonly from: string };
export type RollbackSpec = {
  /** The id of the target deployment. */
  readonly to: string;
  readonly services: readonly string[];
  readonly sources: readonly RollbackFromDeployment[];
  readonly unchecked: boolean;
};
export type StoredRollback = RollbackSpec & {
  readonly audit: AuditEntry;
  /**
   * The number of each service's newest release when the order was placed. The order ends if a newer release replaces the
   * target's code. Empty in version 1 orders.
   */
  readonly newestReleases: Readonly<Record<string, number>>;
};
export type RollbackMovePreview = Pick<RollBack, "going" | "staying">;

const auditShape = shape.object<Pick<AuditEntry, "id">>({ id: shape.string });

export const rollbackDocument: DocumentCodec<StoredRollback> = new DocumentCodec<StoredRollback>({
  name: "rollback order",
  shape: shape.object<StoredRollback>({
    to: shape.string,
    services: shape.array(shape.string),
    sources: shape.array(shape.object<RollbackFromDeployment>({ service: shape.string, from: shape.string })),
    unchecked: shape.boolean,
    audit: (value) => auditShape(value),
    newestReleases: shape.record(shape.number),
  }),
  upgrades: [
    // Version 1 has exactly one source for each service.
    (order: Omit<StoredRollback, "services" | "newestReleases">) => ({
      ...order,
      services: order.sources.map(({ service }) => service),
      newestReleases: {},
    }),
  ],
});

const ORDERS = "roll-back/";
const ORDERS_MAX = 1_000;
/**
 * The delay, in milliseconds, before retrying invocations that were executing a step or whose replay check got no response.
 * It doubles after each round.
 */
const AGAIN_MS_MIN = 500;
const AGAIN_MS_MAX = 10_000;

/** Decides which invocations move, and counts those that move and stay. */
export class RollbackMoveSelector {
  readonly #engine: EngineAccess;
  readonly #to: string;
  readonly #isUnchecked: boolean;
  readonly #seen = new Set<string>();
  /**
   * Invocations that were active, rather than suspended, when the rollback first saw them. They are remembered because the
   * rollback itself suspends a running invocation to move it.
   */
  readonly #active: Set<string>;
  readonly #staying = new VerdictAggregator();
  readonly #tags = new TagCounter();
  readonly #going = { count: 0, waiting: 0, running: 0, held: 0, unstored: 0, unchecked: 0 };
  /** The IDs of the invocations whose replay check got no response. */
  readonly unanswered: string[] = [];

  constructor(engine: EngineAccess, to: string, isUnchecked: boolean, active: readonly string[] = []) {
    this.#active = new Set(active);
    this.#engine = engine;
    this.#to = to;
    this.#isUnchecked = isUnchecked;
  }

  readonly takes = (row: Readonly<Invocation>, verdict: Verdict): boolean =>
    verdict.kind === "goes-on" || this.#incompatibility(row, verdict) === undefined;

  readonly onVerdict: NonNullable<CompatOptions["onVerdict"]> = ({ id, verdict }) => {
    const row = this.#engine.tables.invocations.get(id);
    if (row === undefined || row.status === "completed" || this.#seen.has(id)) return;
    this.#seen.add(id);
    const finding = verdict.kind === "goes-on" ? undefined : this.#incompatibility(row, verdict);
    if (finding !== undefined) {
      if (finding.cause === "unreachable") this.unanswered.push(id);
      this.#staying.add(row.target, toReplayCheckCallRef(row), finding);
      return;
    }
    const going = this.#going;
    going.count += 1;
    if (verdict.kind !== "goes-on" || verdict.replays === true) going.unchecked += 1;
    if (row.status === "suspended") going.waiting += 1;
    else if (row.status === "running") going.running += 1;
    else if (isPausedByOperator(row)) going.held += 1;
    else if (hasUnstoredResult(row)) going.unstored += 1;
    this.#tags.add(toReplayCheckCallRef(row).tags);
  };

  #incompatibility(row: Readonly<Invocation>, verdict: ReplayFinding & Verdict): ReplayFinding | undefined {
    // Drop the suggested code edit. It is only useful for code that is still in development.
    const { edit: _edit, ...finding } = verdict;
    if (!isUncheckableFinding(verdict)) return finding;
    const rejection = checkCanRunOnDeployment(this.#engine.tables, this.#to, row);
    if (rejection?.ok === false) return { kind: "stops", cause: "handler-gone", reason: rejection.message };
    if (verdict.replays === true && row.status !== "suspended") this.#active.add(row.id);
    // The SDK of release 0.3 cannot give a full verdict, so move an active invocation if its journal replays. Otherwise
    // every failing invocation would stay on the broken code.
    const isActive = verdict.replays === true && this.#active.has(row.id);
    return this.#isUnchecked || isActive ? undefined : finding;
  }

  result(): RollbackMovePreview {
    return { going: { ...this.#going, tags: this.#tags.counts() }, staying: this.#staying.report().groups };
  }
}

type Round = { readonly judged: RollbackMovePreview; readonly left: readonly string[] | undefined };

export const ROLLBACK_ROUND_JOB: PartitionJob<
  { readonly order: StoredRollback; readonly ids: readonly string[] | undefined },
  Round
> = {
  job: "roll-back",
  async run(engine, { order, ids }, isAborted) {
    const { to, sources, unchecked } = order;
    const tally = new RollbackMoveSelector(engine, to, unchecked, ids);
    const busy: Array<readonly string[]> = [];
    for (const { service, from } of sources) {
      const isStopped = (): boolean => isAborted() || !isInForce(engine.tables, order, service);
      if (isStopped()) continue;
      const moves = await moveInvocations(engine, to, {
        filter: { service, deployment: from, ...(ids && { ids }) },
        onVerdict: tally.onVerdict,
        takes: tally.takes,
        resumes: (row) => !isPausedByOperator(row),
        isStopped,
      });
      busy.push(moves);
    }
    return {
      judged: tally.result(),
      left: isAborted() ? undefined : [...busy.flat(), ...tally.unanswered],
    };
  },
};
/** Reports which invocations a rollback to `code` would move. Changes nothing. */
export const PREVIEW_ROLLBACK_JOB: PartitionJob<
  { readonly code: DeployedCode; readonly wanted: Pick<RollbackSpec, "sources" | "unchecked"> },
  RollbackMovePreview
> = {
  job: "judge-back",
  async run(engine, { code, wanted: { sources, unchecked } }, isStopped) {
    const tally = new RollbackMoveSelector(engine, code.id, unchecked);
    const { onVerdict } = tally;
    for (const { service, from } of sources)
      await runCompatCheck(engine, code, { filter: { service, deployment: from }, onVerdict, isStopped });
    return tally.result();
  },
};

export function mergeRollbackVerdicts(parts: readonly RollbackMovePreview[]): RollbackMovePreview {
  const sum = (field: Exclude<keyof RollbackMovePreview["going"], "tags">): number =>
    sumBy(parts, ({ going }) => going[field] ?? 0);
  return {
    going: {
      count: sum("count"),
      waiting: sum("waiting"),
      running: sum("running"),
      held: sum("held"),
      unstored: sum("unstored"),
      unchecked: sum("unchecked"),
      tags: mergeCheckTags(parts.flatMap(({ going }) => going.tags)),
    },
    staying: mergeCompatGroups(parts.flatMap(({ staying }) => staying)),
  };
}

/** True while a rollback of any service is still moving invocations. */
export function isRollingBack(tables: Tables): boolean {
  return listDocuments(tables, ORDERS, 1).length > 0;
}

/**
 * Returns true if the order still applies to the service. It stops applying when new calls are routed elsewhere, or when
 * different code is registered at the target's address.
 */
function isInForce(tables: Tables, { to, newestReleases }: StoredRollback, service: string): boolean {
  const release = deployedRelease(releaseHistory(tables, service), to)?.number ?? 0;
  return tables.service(service)?.deployment === to && release <= (newestReleases[service] ?? Infinity);
}

/** Formats a deployment for display, with its release name if it has one. */
function formatDeployment(tables: Tables, service: string, deployment: string): string {
  const release = deployedRelease(releaseHistory(tables, service), deployment);
  const name = release?.label ?? release?.reported;
  return name === undefined ? deployment : `${name} (${deployment})`;
}

export class RollbackExecutor {
  readonly #deps: BulkJobDeps;
  readonly #closing: AbortSignal | undefined;

  /** Resumes the orders that an earlier process did not finish. */
  constructor(deps: BulkJobDeps, closing: AbortSignal | undefined) {
    this.#deps = deps;
    this.#closing = closing;
    for (const { key, text } of listDocuments(deps.engine.tables, ORDERS, ORDERS_MAX)) {
      const order = rollbackDocument.tryRead(key, text);
      if (order instanceof HoldfastError) deps.onInternalError(order);
      else deps.engine.whenActive(() => void this.#finish(order, undefined));
    }
  }

  /** Resolves when the order is durable. `registration` is absent if new calls already go to the deployment. */
  async begin(
    spec: RollbackSpec,
    operator: OperatorInfo,
    registration: RecordBody | undefined,
  ): Promise<StoredRollback> {
    const { engine, audit, onAction } = this.#deps;
    const { tables } = engine;
    const { to, services, sources, unchecked } = spec;
    const from = [...new Set(sources.map((source) => formatDeployment(tables, source.service, source.from)))];
    const route = `${from.length === 0 ? "" : `from ${from.join(", ")} `}to ${formatDeployment(tables, services[0] ?? "", to)}`;
    const entry = audit.entryOf(operator, {
      action: "roll back",
      target: services.join(", "),
      detail: `${route}${unchecked ? "; including invocations that cannot be checked" : ""}`,
    });
    const newestReleases = Object.fromEntries(
      services.map((service) => {
        const history = releaseHistory(tables, service);
        // A target that is no longer in the history is added to it again, with the next release number.
        const added = deployedRelease(history, to) === undefined ? 1 : 0;
        return [service, (history?.releases.at(-1)?.number ?? 0) + added];
      }),
    );
    const order = { ...spec, audit: entry, newestReleases };
    const documents = [
      { key: ORDERS + entry.id, text: rollbackDocument.write(order) },
      auditEntryWrite(entry),
    ];
    const outcome = await engine
      .propose(registration ?? { kind: "keep-documents" }, documents)
      .catch((error: unknown) => {
        // The order is stored even if another partition has not applied the registration yet.
        if (readDocument(tables, ORDERS + entry.id) !== undefined) void this.#finish(order, undefined);
        throw error;
      });
    if (!outcome.ok) throw rejectionToError(outcome, { url: engine.tables.deployments.get(to)?.url ?? "" });
    onAction(auditToLogEntry(entry));
    return order;
  }

  /** Moves the invocations that can move now, and continues with the rest in the background. */
  async execute(order: StoredRollback): Promise<RollbackMovePreview> {
    let left: readonly string[] | undefined;
    try {
      const round = await this.#round(order, undefined);
      left = round.left;
      const { going, staying } = round.judged;
      const stay = staying.reduce((sum, { count }) => sum + count, 0);
      const detail = `${order.audit.detail}; in-flight invocations: ${going.count} moved, ${stay} not moved`;
      await this.#deps.engine.propose({ kind: "keep-documents" }, [
        auditEntryWrite({ ...order.audit, detail }),
      ]);
      return round.judged;
    } finally {
      void this.#finish(order, left);
    }
  }

  /**
   * Runs further rounds until the order is complete. `ids` lists the remaining invocations, or is undefined if they are
   * unknown. Never rejects.
   */
  async #finish(order: StoredRollback, ids: readonly string[] | undefined): Promise<void> {
    let left = ids;
    for (let ms = AGAIN_MS_MIN; !this.#isClosing(); ms = Math.min(2 * ms, AGAIN_MS_MAX)) {
      try {
        if (left?.length === 0) {
          await this.#deps.engine.propose({ kind: "keep-documents" }, [
            { key: ORDERS + order.audit.id, text: undefined },
          ]);
          return;
        }
        await this.#deps.engine.delay(ms);
        if (this.#isClosing()) return;
        ({ left } = await this.#round(order, left));
      } catch (error) {
        if (this.#isClosing()) return;
        if (!(error instanceof HoldfastError)) return this.#deps.onInternalError(error);
        // The engine is temporarily not accepting records, so check all invocations again in the next round.
        left = undefined;
      }
    }
  }

  #isClosing(): boolean {
    return this.#closing?.aborted === true;
  }

  async #round(order: StoredRollback, ids: readonly string[] | undefined): Promise<Round> {
    const parts = await broadcastJob(this.#deps.engine, ROLLBACK_ROUND_JOB, { order, ids }, () =>
      this.#isClosing(),
    );
    return {
      judged: mergeRollbackVerdicts(parts.map(({ judged }) => judged)),
      left: parts.some(({ left }) => left === undefined) ? undefined : parts.flatMap(({ left = [] }) => left),
    };
  }
}
