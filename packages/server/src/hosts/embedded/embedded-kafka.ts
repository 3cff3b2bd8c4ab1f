/** The Kafka subscriptions of an embedded engine. */

import type { Subscriptions } from "@holdfast/protocol";

import {
  type KafkaClusterConfig,
  defaultCallLimits,
  KafkaIngress,
  readKafkaClusters,
  requireKafkaClient,
} from "../../ingress/index.ts";
import type { Engine } from "../../runtime/index.ts";
import { warnOfProblems } from "../standalone/problem-log.ts";

export type KafkaOptions = {
  /** The clusters that subscriptions can read from, such as `[{ name: "main", brokers: ["broker:9092"] }]`. */
  readonly clusters: readonly KafkaClusterConfig[];
};

export async function readKafkaOptions(
  options: KafkaOptions | undefined,
): Promise<ReturnType<typeof readKafkaClusters>> {
  const clusters = readKafkaClusters(options === undefined ? [] : options.clusters);
  if (clusters.size > 0) await requireKafkaClient();
  return clusters;
}

/** Starts the stored subscriptions, which run until `opened` is disposed. A console reports problems itself. */
export async function startEmbeddedKafka(
  engine: Engine,
  options: KafkaOptions | undefined,
  {
    onWarning,
    hasConsole,
    isReplica,
  }: {
    readonly onWarning: (message: string) => void;
    readonly hasConsole: boolean;
    readonly isReplica: boolean;
  },
  opened: AsyncDisposableStack,
): Promise<KafkaIngress> {
  const clusters = await readKafkaOptions(options);
  const kafka = new KafkaIngress(engine, { clusters, limits: defaultCallLimits, onWarning });
  // In a cluster, the engine closes first, and the next leader commits the offsets.
  opened.defer(() => kafka.close(!isReplica));
  // Each failed record already causes a warning.
  if (!hasConsole)
    warnOfProblems(
      () => kafka.problems().filter(({ code }) => code !== "subscription-records-failed"),
      onWarning,
      opened,
    );
  return kafka;
}

/** The program's own changes have no audit entries, because no operator makes them. */
export function embeddedSubscriptionsApi(kafka: KafkaIngress): Subscriptions {
  return {
    create: (request) => kafka.createSubscription(request, () => []),
    list: async () => kafka.subscriptions(),
    get: async (id) => kafka.subscription(id),
    update: (id, update) => kafka.updateSubscription(id, update, () => []),
    delete: (id) => kafka.deleteSubscription(id, () => []),
  };
}
