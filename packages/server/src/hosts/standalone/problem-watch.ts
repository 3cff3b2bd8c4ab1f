/** Collects all problems of a server and its environment. The health endpoint, the log and the metrics report them. */

import { formatBytes, type StorageUsage } from "@holdfast/protocol";

import {
  type ClusterAdmin,
  serverProblems,
  type InvocationUpgrader,
  webhookQueueProblems,
} from "../../admin/index.ts";
import type { ServerLog, ServerProblem } from "../../base/index.ts";
import type { KafkaIngress, Outbox, WebhookQueue } from "../../ingress/index.ts";
import type { Alerts } from "../../monitoring/index.ts";
import type { Engine } from "../../runtime/index.ts";
import type { Config } from "./config.ts";
import { DiskWatch } from "./disk-watch.ts";
import type { HttpListeners } from "./http-listeners.ts";
import { logServerProblem } from "./lifecycle-logging.ts";
import { partitionLinkProblems } from "./partition-link-health.ts";
import { ServerProblemLog } from "./problem-log.ts";
import type { ServerBackups } from "./server-backups.ts";
import type { ListenerTls } from "./tls-settings.ts";

/** The interval between reconnection checks for unreachable handlers. */
const POLL_MS = 5_000;

export type ServerProblemWatchDeps = {
  readonly values: Config;
  readonly log: ServerLog;
  readonly engine: Engine;
  readonly listeners: HttpListeners;
  readonly tls: ListenerTls;
  readonly backups: ServerBackups;
  readonly outbox: Outbox | undefined;
  readonly kafka: KafkaIngress;
  readonly webhookQueue: WebhookQueue;
  readonly versions: InvocationUpgrader;
  readonly alerts: Alerts;
  readonly cluster: ClusterAdmin | undefined;
};

export type ServerProblemWatch = {
  readonly problems: () => readonly ServerProblem[];
  readonly disk: () => DiskWatch["use"];
};

/** Watches for problems until `opened` is disposed. */
export async function watchServerProblems(
  deps: ServerProblemWatchDeps,
  opened: AsyncDisposableStack,
): Promise<ServerProblemWatch> {
  const { engine, listeners, tls, webhookQueue, values, log } = deps;
  const disk = await DiskWatch.start(values.data);
  opened.defer(() => disk.close());
  // Every component that can report problems is listed here.
  const problems = (): readonly ServerProblem[] => [
    ...serverProblems(engine, tls.certificates),
    ...partitionLinkProblems(engine),
    ...deps.versions.problems(),
    ...disk.problems(),
    ...diskBudgetProblem(engine.diskBudget.usage, values["retention.diskBudgetBytes"]),
    ...listeners.all.flatMap(({ server }) => connectionLimitProblem(server.use)),
    ...waitingCallerLimitProblem(engine.health().waitingCallers, values["ingress.waitingCallsMax"]),
    ...deps.backups.problems(),
    ...(deps.outbox?.problems() ?? []),
    ...deps.kafka.problems(),
    ...webhookQueueProblems(webhookQueue, engine.now()),
    ...deps.alerts.problems(),
    ...(deps.cluster?.problems() ?? []),
  ];
  const problemLog = new ServerProblemLog(problems, (problem, lastedMs) =>
    logServerProblem(log, problem, lastedMs),
  );
  opened.defer(() => problemLog.close());
  const probes = setInterval(() => engine.probeDeployments(), POLL_MS).unref();
  opened.defer(() => clearInterval(probes));
  return { problems, disk: () => disk.use };
}

// Reports limits that are nearly reached, so that an operator is warned before anything is rejected or removed.

/** The fraction of a limit at which it counts as nearly reached. */
const NEARLY = 0.9;

type ConnectionUsage = {
  readonly source: string;
  readonly connections: number;
  readonly connectionsMax: number;
};

export function connectionLimitProblem(usage: ConnectionUsage): readonly ServerProblem[] {
  const { source, connections, connectionsMax } = usage;
  if (connections < connectionsMax * NEARLY) return [];
  const message = `${connections} connections to the ${source} port are open. Connections beyond ${connectionsMax} are rejected: increase ${source}.connectionsMax`;
  return [{ code: `${source}-connections-nearly-used`, message }];
}

export function waitingCallerLimitProblem(waiting: number, max: number): readonly ServerProblem[] {
  if (waiting < max * NEARLY) return [];
  const message =
    `${waiting} callers are waiting for results. Calls beyond ${max} are rejected: increase ingress.waitingCallsMax, or start ` +
    "long-running calls with send and attach to them later";
  return [{ code: "waiting-callers-nearly-used", message }];
}

export function diskBudgetProblem(usage: StorageUsage, budgetBytes: number): readonly ServerProblem[] {
  const { invocationBytes, stateBytes, listBytes, streamBytes, eventBytes, protectedBytes } = usage;
  const total = invocationBytes + stateBytes + listBytes + streamBytes + eventBytes;
  if (budgetBytes === 0 || total < budgetBytes * NEARLY) return [];
  const used = `Stored data uses ${formatBytes(total)} of the ${formatBytes(budgetBytes)} budget`;
  // The budget cannot make up for more protected data than this. See `DiskBudget`.
  if (total > budgetBytes && protectedBytes > budgetBytes / 2) {
    const message =
      `${used}, including ${formatBytes(protectedBytes)} of state, lists, events and streams that the budget never deletes. ` +
      "Delete data that you no longer need, or increase retention.diskBudgetBytes";
    return [{ code: "disk-budget-exceeded", message }];
  }
  const message =
    `${used}. Above the budget, the oldest invocations and streams are removed before their retention period ends: ` +
    "increase retention.diskBudgetBytes, or shorten retention.journal or retention.streams";
  return [{ code: "disk-budget-nearly-used", message }];
}
