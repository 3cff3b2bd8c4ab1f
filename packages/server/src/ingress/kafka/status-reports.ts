/** Describes clusters and subscriptions for the admin API, `holdfast health` and the metrics. */

import type { Tables } from "@holdfast/engine";
import {
  formatDuration,
  HOUR,
  type KafkaClusterInfo,
  type KafkaRecordFailure,
  type SubscriptionDetail,
  type SubscriptionInfo,
} from "@holdfast/protocol";

import { type MetricSample, toSample, type ServerProblem, toIso } from "../../base/index.ts";
import { redactKafkaProperties, kafkaConfigWarnings } from "./properties.ts";
import type { SubscriptionStall } from "./record-dispatcher.ts";
import {
  KAFKA_LAST_FAILURE_KEY,
  kafkaProgressDocs,
  kafkaSinkUri,
  kafkaSourceUri,
  type StoredKafkaCluster,
  type StoredSubscription,
} from "./stored-documents.ts";
import type { SubscriptionReader } from "./subscription-reader.ts";

export type RunningSubscription = {
  readonly id: string;
  readonly subscription: StoredSubscription;
  readonly reader: SubscriptionReader;
};

/** A stall is reported once it has lasted this long. Brief ones occur during leader elections and bursts. */
const REPORTED_AFTER_MS = { failing: 5_000, throttled: 60_000 } as const;
/** A failed record is reported as a problem for this long. */
const FAILURE_REPORTED_MS = HOUR;

export function kafkaClusterInfo(
  name: string,
  { properties, createdAt }: StoredKafkaCluster,
): KafkaClusterInfo {
  const info = kafkaConfigWarnings(properties).map((message) => ({ message }));
  return { name, properties: redactKafkaProperties(properties), created_at: toIso(createdAt), info };
}

export function formatKafkaFailure({
  topic,
  partition,
  offset,
  message,
  invocationId,
}: KafkaRecordFailure): string {
  const retained =
    invocationId === undefined ? "" : ` (kept as invocation ${invocationId}, which can be restarted)`;
  return `Topic ${topic}, partition ${partition}, offset ${offset}: ${message}${retained}`;
}

function partitionsOf(tables: Tables, { id, reader }: RunningSubscription): SubscriptionDetail["partitions"] {
  const { positions } = kafkaProgressDocs(id);
  const count = reader.ends?.length ?? positions.names(tables).length;
  return Array.from({ length: count }, (_, partition) => {
    const offset = positions.get(tables, partition)?.next ?? "0";
    const end = reader.ends?.[partition];
    return {
      partition,
      offset,
      ...(end === undefined ? {} : { lag: Math.max(0, Number(end - BigInt(offset))) }),
    };
  });
}

export function subscriptionInfo(tables: Tables, running: RunningSubscription): SubscriptionInfo {
  const { id, subscription, reader } = running;
  const { ends } = reader;
  const [stall] = reader.stalls;
  const failure = kafkaProgressDocs(id).failures.get(tables, KAFKA_LAST_FAILURE_KEY);
  const resolved = [
    reader.lastError && { at: toIso(reader.lastError.at), message: reader.lastError.message },
    failure && { at: failure.at, message: formatKafkaFailure(failure) },
  ].filter((error) => error !== undefined);
  const lastError =
    stall === undefined
      ? resolved.toSorted((a, b) => a.at.localeCompare(b.at)).at(-1)
      : { at: toIso(stall.since), message: stall.message };
  const lag = ends && partitionsOf(tables, running).reduce((sum, each) => sum + (each.lag ?? 0), 0);
  return {
    id,
    source: kafkaSourceUri(subscription),
    sink: kafkaSinkUri(subscription),
    options: redactKafkaProperties(subscription.options),
    groupId: reader.groupId,
    status: stall?.status ?? (ends === undefined ? "starting" : "consuming"),
    ...(lag === undefined ? {} : { lag }),
    ...(lastError === undefined ? {} : { lastError }),
    failureCount: failure?.number ?? 0,
    warnings: kafkaConfigWarnings(subscription.options),
  };
}

export function subscriptionDetail(tables: Tables, running: RunningSubscription): SubscriptionDetail {
  const { failures: stored, skipped, positions } = kafkaProgressDocs(running.id);
  const failures = stored
    .names(tables)
    .flatMap((name) => (name === KAFKA_LAST_FAILURE_KEY ? [] : (stored.get(tables, name) ?? [])))
    .toSorted((a, b) => b.number - a.number)
    .map(({ number: _number, ...failure }) => failure);
  const partitions = partitionsOf(tables, running).map((each) => {
    const range = skipped.get(tables, each.partition);
    if (range === undefined || range.topicId !== positions.get(tables, each.partition)?.topicId) return each;
    const { topicId: _topicId, ...rest } = range;
    return Object.assign(each, { skipped: rest });
  });
  return { ...subscriptionInfo(tables, running), partitions, failures };
}

export function subscriptionProblems(
  tables: Tables,
  { id, subscription, reader }: RunningSubscription,
  now: number,
): ServerProblem[] {
  const name = `Subscription ${id} (${kafkaSourceUri(subscription)})`;
  const isLong = (stall: SubscriptionStall | undefined): stall is SubscriptionStall =>
    stall !== undefined && (stall.observedAt ?? now) - stall.since >= REPORTED_AFTER_MS[stall.status];
  // The brief waits of busy partitions must not hide a partition that has stopped.
  const stall = reader.stalls.find(isLong);
  const { commitStall } = reader;
  const problems: ServerProblem[] = [];
  if (stall !== undefined) {
    const unread = stall.isPartial === true ? "some of its partitions" : "records";
    const message = `${name} has not read ${unread} for ${formatDuration(now - stall.since, 1)}: ${stall.message}. It resumes automatically once this is resolved`;
    problems.push({ code: `subscription-${stall.status}`, subscription: id, message });
  } else if (isLong(commitStall)) {
    const message = `${name} is reading records, but its consumer group shows old offsets. Check that no other consumer uses the group, and that the group is authorized. ${commitStall.message}`;
    problems.push({ code: "subscription-commit-fails", subscription: id, message });
  }
  const other = reader.groupWatch.otherSubscription(now);
  if (other !== undefined) {
    const actor =
      other === id
        ? "a copy of this installation"
        : `subscription ${other}, probably in another installation,`;
    const message = `${name} shares the group ${reader.groupId}: ${actor} also commits offsets, so every record is delivered twice. Delete one of the two subscriptions`;
    problems.push({ code: "subscription-group-shared", subscription: id, message });
  }
  const failure = kafkaProgressDocs(id).failures.get(tables, KAFKA_LAST_FAILURE_KEY);
  if (failure !== undefined && now - Date.parse(failure.at) < FAILURE_REPORTED_MS) {
    const message = `${name} could not deliver a record. ${formatKafkaFailure(failure)}. To list its failures, run: holdfast subscriptions describe ${id}`;
    problems.push({ code: "subscription-records-failed", subscription: id, message });
  }
  return problems;
}

export function subscriptionMetrics(tables: Tables, running: RunningSubscription): MetricSample[] {
  const { id, lag, failureCount } = subscriptionInfo(tables, running);
  const labels = [id, running.subscription.topic] as const;
  return [
    toSample("holdfast_kafka_started_total", running.reader.delivery.started, ...labels),
    toSample("holdfast_kafka_failures_total", failureCount, ...labels),
    ...(lag === undefined ? [] : [toSample("holdfast_kafka_lag", lag, ...labels)]),
  ];
}
