/** The background work of an embedded engine. In a cluster, it runs only on the leader. */

import {
  type ClusterAdmin,
  serverProblemMetrics,
  resumeRestarts,
  serverProblems,
  InvocationUpgrader,
  webhookQueueProblems,
} from "../../admin/index.ts";
import type { EventLoopLagMeter, MetricSample } from "../../base/index.ts";
import { defaultCallLimits, WebhookQueue, WebhookQueueWorker } from "../../ingress/index.ts";
import { type Engine, warnOfStoredSchedules } from "../../runtime/index.ts";
import { warnOfProblems } from "../standalone/problem-log.ts";
import type { OperationHost } from "./client-operations.ts";
import type { InProcessConsoleServer } from "./embedded-console.ts";
import { embeddedSubscriptionsApi, startEmbeddedKafka, type KafkaOptions } from "./embedded-kafka.ts";
import { openOutbox, type OutboxOptions } from "./embedded-outbox.ts";

export type LeaderServices = OperationHost & { readonly engine: Engine; measure(): Promise<MetricSample[]> };

export type LeaderServiceDeps = {
  readonly options: { readonly outbox?: OutboxOptions; readonly kafka?: KafkaOptions };
  readonly consoleServer: InProcessConsoleServer | undefined;
  readonly processMeter: EventLoopLagMeter;
  readonly onWarning: (message: string) => void;
  readonly cluster?: ClusterAdmin;
};

/** The services run until `opened` is disposed of. */
export async function startLeaderServices(
  engine: Engine,
  { options, consoleServer, processMeter, onWarning, cluster }: LeaderServiceDeps,
  opened: AsyncDisposableStack,
): Promise<LeaderServices> {
  resumeRestarts(engine, (error) => onWarning(`A restart could not be resumed: ${String(error)}`));
  const versions = new InvocationUpgrader(engine, {
    listedBy: "engine.unserved()",
    onInternalError: (error) =>
      onWarning(`In-flight invocations could not be checked for compatibility: ${String(error)}`),
    // Warn here only if there is no console. The console's server already reports every problem.
    ...(consoleServer === undefined ? { onProblem: ({ message }) => onWarning(message) } : {}),
  });
  opened.defer(() => versions.close());
  opened.use(warnOfStoredSchedules(engine, onWarning));
  // Warn here only if there is no console. The console's server already reports every problem.
  const outbox = await openOutbox(engine, options.outbox, consoleServer === undefined ? onWarning : () => {});
  opened.defer(() => outbox?.close());
  const reporting = { onWarning, hasConsole: consoleServer !== undefined, isReplica: cluster !== undefined };
  const kafka = await startEmbeddedKafka(engine, options.kafka, reporting, opened);
  const webhookQueue = openWebhookQueue(engine, reporting, opened);
  if (cluster !== undefined && consoleServer === undefined)
    warnOfProblems(
      () => cluster.problems().filter(({ code }) => code === "cluster-no-followers"),
      onWarning,
      opened,
    );
  const served = { store: engine.store, processMeter, outbox, kafka, versions, webhookQueue };
  await consoleServer?.serve(engine, { ...served, ...(cluster && { cluster }) }, opened);
  const parts = [versions, outbox, kafka];
  return {
    engine,
    subscriptions: embeddedSubscriptionsApi(kafka),
    unserved: () => versions.unserved(),
    measure: async () => [
      ...(await engine.measure()),
      ...serverProblemMetrics([
        ...serverProblems(engine),
        ...[...parts, cluster].flatMap((part) => part?.problems() ?? []),
      ]),
      ...parts.flatMap((part) => part?.measure() ?? []),
    ],
  };
}

/**
 * An embedded engine has no ingress, but it processes the webhook deliveries that a server has queued in its directory, until
 * `opened` is disposed. A console reports problems itself.
 */
function openWebhookQueue(
  engine: Engine,
  { onWarning, hasConsole }: { readonly onWarning: (message: string) => void; readonly hasConsole: boolean },
  opened: AsyncDisposableStack,
): WebhookQueue {
  const queue = new WebhookQueue(engine);
  if (queue.select().length + queue.unreadable.length === 0) return queue;
  const onInternalError = (error: unknown): void =>
    onWarning(`A queued webhook could not be processed: ${String(error)}`);
  opened.use(
    new WebhookQueueWorker(engine, queue, { jsonDepthMax: defaultCallLimits.jsonDepthMax, onInternalError }),
  );
  if (!hasConsole) warnOfProblems(() => webhookQueueProblems(queue, engine.now()), onWarning, opened);
  return queue;
}
