/** Collects all problems of a server and its environment. The health endpoint, the log and the metrics report them. */

import {
  type ClusterAccess,
  serverProblems,
  type VersionWatch,
  webhookQueueProblems,
} from "../../admin/index.ts";
import type { ServerLog, ServerProblem } from "../../base/index.ts";
import type { Kafka, Outbox, WebhookQueue } from "../../ingress/index.ts";
import type { Alerts } from "../../monitoring/index.ts";
import type { Engine } from "../../runtime/index.ts";
import type { Config } from "./config.ts";
import { DiskWatch } from "./disk-watch.ts";
import { logProblem } from "./lifecycle-logging.ts";
import { diskBudgetProblem, connectionLimitProblem, waitingCallersProblem } from "./limit-problems.ts";
import type { Listeners } from "./listeners.ts";
import { linkProblems } from "./partition-link-health.ts";
import { ProblemLog } from "./problem-log.ts";
import type { ServerBackups } from "./server-backups.ts";
import type { ListenerTls } from "./tls-settings.ts";

/** The interval between reconnection checks for unreachable handlers. */
const POLL_MS = 5_000;

export type ProblemWatchDeps = {
  readonly values: Config;
  readonly log: ServerLog;
  readonly engine: Engine;
  readonly listeners: Listeners;
  readonly tls: ListenerTls;
  readonly backups: ServerBackups;
  readonly outbox: Outbox | undefined;
  readonly kafka: Kafka;
  readonly webhookQueue: WebhookQueue;
  readonly versions: VersionWatch;
  readonly alerts: Alerts;
  readonly cluster: ClusterAccess | undefined;
};

export type ProblemWatch = {
  readonly problems: () => readonly ServerProblem[];
  readonly disk: () => DiskWatch["use"];
};

/** Watches for problems until `opened` is disposed. */
export async function watchProblems(
  deps: ProblemWatchDeps,
  opened: AsyncDisposableStack,
): Promise<ProblemWatch> {
  const { engine, listeners, tls, webhookQueue, values, log } = deps;
  const disk = await DiskWatch.start(values.data);
  opened.defer(() => disk.close());
  // Every component that can report problems is listed here.
  const problems = (): readonly ServerProblem[] => [
    ...serverProblems(engine, tls.certificates),
    ...linkProblems(engine),
    ...deps.versions.problems(),
    ...disk.problems(),
    ...diskBudgetProblem(engine.diskBudget.usage, values["retention.diskBudgetBytes"]),
    ...listeners.all.flatMap(({ server }) => connectionLimitProblem(server.use)),
    ...waitingCallersProblem(engine.health().waitingCallers, values["ingress.waitingCallsMax"]),
    ...deps.backups.problems(),
    ...(deps.outbox?.problems() ?? []),
    ...deps.kafka.problems(),
    ...webhookQueueProblems(webhookQueue, engine.now()),
    ...deps.alerts.problems(),
    ...(deps.cluster?.problems() ?? []),
  ];
  const problemLog = new ProblemLog(problems, (problem, lastedMs) => logProblem(log, problem, lastedMs));
  opened.defer(() => problemLog.close());
  const probes = setInterval(() => engine.probeDeployments(), POLL_MS).unref();
  opened.defer(() => clearInterval(probes));
  return { problems, disk: () => disk.use };
}
