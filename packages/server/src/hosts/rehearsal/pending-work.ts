/** Summarizes the work that a server would resume from its tables. */

import { timerDueAt, type Tables } from "@holdfast/engine";
import { redactUrl } from "@holdfast/protocol";

import { toIso } from "../../base/index.ts";
import {
  KAFKA_CLUSTER_STORE,
  type KafkaClusters,
  kafkaSinkUri,
  kafkaSourceUri,
  storedOffsets,
  SUBSCRIPTION_DOCUMENTS,
} from "../../ingress/index.ts";

type InvocationCount = { readonly handler: string; readonly status: string; readonly count: number };

export type RehearsalBacklog = {
  /** The time of the newest record. Undefined if the data has no records. */
  readonly lastRecordAt: string | undefined;
  /** The invocations that have not completed. */
  readonly invocations: readonly InvocationCount[];
  readonly overdueTimers: number;
  readonly deployments: ReadonlyArray<{ readonly url: string; readonly services: readonly string[] }>;
  /** The active schedules. `dueAt` is in the past if the schedule would run immediately. */
  readonly schedules: ReadonlyArray<{ readonly name: string; readonly dueAt: string }>;
  readonly subscriptions: ReadonlyArray<{
    readonly source: string;
    readonly sink: string;
    readonly groupId: string;
    /** The next offset of each Kafka partition. */
    readonly offsets: readonly string[];
  }>;
};

export function findRehearsalPendingWork(
  tables: Tables,
  clusters: KafkaClusters,
  now: number,
): RehearsalBacklog {
  let overdueTimers = 0;
  for (const [key] of tables.timers.all()) if (timerDueAt(key) <= now) overdueTimers += 1;
  return {
    lastRecordAt: tables.meta.now === 0 ? undefined : toIso(tables.meta.now),
    invocations: sumCounts(inFlight(tables)),
    overdueTimers,
    deployments: Array.from(tables.deployments.all(), ([, { url, revisions }]) => ({
      url: redactUrl(url),
      services: Object.keys(revisions),
    })),
    schedules: [...tables.schedules.all()]
      .filter(({ timer, paused }) => timer !== "" && paused === undefined)
      .map(({ name, timer }) => ({ name, dueAt: toIso(timerDueAt(timer)) })),
    subscriptions: SUBSCRIPTION_DOCUMENTS.names(tables).flatMap((id) => {
      const stored = SUBSCRIPTION_DOCUMENTS.get(tables, id);
      if (stored === undefined) return [];
      const cluster =
        clusters.get(stored.cluster) ?? KAFKA_CLUSTER_STORE.get(tables, stored.cluster)?.properties;
      const groupId =
        (cluster === undefined ? stored.groupId : { ...cluster, ...stored.options }["group.id"]) ?? id;
      const offsets = storedOffsets(tables, id)?.offsets ?? [];
      return [{ source: kafkaSourceUri(stored), sink: kafkaSinkUri(stored), groupId, offsets }];
    }),
  };
}

/** Partition 0 owns the deployments, schedules and subscriptions. */
export function mergeResumableWork(partitions: readonly RehearsalBacklog[]): RehearsalBacklog {
  const { deployments = [], schedules = [], subscriptions = [] } = partitions[0] ?? {};
  return {
    lastRecordAt: partitions
      .flatMap(({ lastRecordAt }) => lastRecordAt ?? [])
      .toSorted()
      .at(-1),
    invocations: sumCounts(partitions.flatMap(({ invocations }) => invocations)),
    overdueTimers: partitions.reduce((sum, { overdueTimers }) => sum + overdueTimers, 0),
    deployments,
    schedules,
    subscriptions,
  };
}

function* inFlight(tables: Tables): Generator<InvocationCount> {
  for (const [, { target, status }] of tables.invocations.all())
    if (status !== "completed") yield { handler: `${target.service}/${target.handler}`, status, count: 1 };
}

function sumCounts(counts: Iterable<InvocationCount>): InvocationCount[] {
  const sums = new Map<string, InvocationCount>();
  for (const each of counts) {
    const key = `${each.handler} ${each.status}`;
    sums.set(key, { ...each, count: each.count + (sums.get(key)?.count ?? 0) });
  }
  return [...sums].toSorted(([a], [b]) => a.localeCompare(b)).map(([, sum]) => sum);
}
