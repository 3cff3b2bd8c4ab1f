/** Findings about the server itself: its health problems, and a disk that is filling up. */

import { DAY, formatDuration, formatIncidentTime } from "@holdfast/protocol";

import { serverProblemKey } from "../../admin/index.ts";
import type { ServerProblem } from "../../base/index.ts";
import { consoleHref, type Finding, formatHandler, shortenText } from "./finding.ts";
import type { InvocationScan } from "./invocation-scan.ts";
import type { MetricBaselines } from "./metric-baselines.ts";
import { suggestPage } from "./suggested-actions.ts";

/** The problem codes that are skipped here, because `unserved-calls.ts` reports them together with the affected calls. */
const OF_CALLS = new Set(["deployment-unavailable", "version-unserved"]);
const NOTICED_BY_CALLERS = new Set([
  "degraded",
  "failed",
  "outbox-unreachable",
  "subscription-failing",
  "subscription-group-shared",
]);
/** Callers do not notice these problems, but acknowledged work is at risk or already lost. */
const RISKS_DATA = new Set(["shared-log-incomplete", "shared-log-mismatch"]);
/** Display names for the problem codes that are unclear in a title. */
const PROBLEM_NAMES: Readonly<Record<string, string>> = {
  "certificate-ends": "certificate expiration",
  "cluster-no-followers": "no followers left",
  "outbox-history-rejected": "outbox rows rejected after a restore",
  "outbox-rows-refused": "outbox rows rejected",
  "checkpoint-storage-unavailable": "unavailable checkpoint storage",
  "sdk-ignores-restore-window": "an SDK that is too old for the restore window",
  "server-unfit": "unhealthy cluster member",
  "shared-log-mismatch": "lost entries in the shared log",
  "subscription-commit-fails": "Kafka offset commits failing",
  "subscription-failing": "Kafka subscription failing",
  "subscription-group-shared": "Kafka records delivered twice",
  "subscription-records-failed": "Kafka records not delivered",
  "subscription-throttled": "Kafka subscription throttled",
  "waiting-callers-nearly-used": "too many waiting callers",
  "webhook-fails": "alert delivery failure",
};
/**
 * An incident opens when the disk is forecast to be full within `FULL_IN_MS`. It stays open until the forecast exceeds
 * `RELIEVED_MS`.
 */
const FULL_IN_MS = 7 * DAY;
const RELIEVED_MS = 10 * DAY;

const HEALTH = {
  calls: 0,
  tags: [],
  actions: [suggestPage("Show the server's health", consoleHref(["health"]), "health")],
};

/** Omits the message, because the reason can change while a server stays degraded. */
export function problemIncidentKey(problem: Omit<ServerProblem, "message">): string {
  return `server ${serverProblemKey({ ...problem, message: "" })}`;
}

export function serverProblemsToFindings(
  { now }: InvocationScan,
  problems: readonly ServerProblem[],
): Finding[] {
  return problems
    .filter(({ code }) => !OF_CALLS.has(code))
    .map((problem) => ({
      identity: problemIncidentKey(problem),
      kind: "server",
      severity: NOTICED_BY_CALLERS.has(problem.code) || RISKS_DATA.has(problem.code) ? "page" : "ticket",
      since: now,
      title: `The server has a problem: ${PROBLEM_NAMES[problem.code] ?? problem.code.replaceAll("-", " ")}`,
      cause: shortenText(problem.message),
      ...(problem.receiver === undefined ? {} : { receiver: problem.receiver }),
      ...HEALTH,
      ...webhookDetails(problem),
    }));
}

export function partitionDownFinding(partitions: readonly number[], now: number): Finding {
  const isOne = partitions.length === 1;
  return {
    identity: "server partitions",
    kind: "server",
    severity: "page",
    since: now,
    title: `${isOne ? "Partition" : "Partitions"} ${partitions.join(", ")} ${isOne ? "is" : "are"} not responding`,
    outlook:
      "Work in an unavailable partition waits until that partition returns. Until then, other incidents may be incomplete, and none is resolved",
    ...HEALTH,
  };
}

export async function findFillingDisk(
  { now, known }: InvocationScan,
  baselines: MetricBaselines,
): Promise<Finding[]> {
  const emptyAt = (await baselines.week(now)).find(({ kind }) => kind === "disk-free")?.emptyAt ?? Infinity;
  const leftMs = Math.max(0, emptyAt - now);
  if (leftMs > (known.has("disk") ? RELIEVED_MS : FULL_IN_MS)) return [];
  return [
    {
      identity: "disk",
      kind: "disk",
      severity: leftMs < DAY ? "page" : "ticket",
      since: now,
      title: `The disk will be full in about ${formatDuration(leftMs, 1)}`,
      outlook: `At the current rate, the server will start rejecting new calls at ${formatIncidentTime(emptyAt)}. Free some space, or lower retention.diskBudgetBytes. The health report shows which data uses the space`,
      ...HEALTH,
    },
  ];
}

// Describes the health problems of webhooks as incidents of their handlers.

/** Returns the fields that replace those of a general server problem. Anyone can forge a delivery, so none is urgent. */
function webhookDetails({ code, webhook }: ServerProblem): Partial<Finding> {
  if (webhook === undefined) return {};
  const { service } = webhook;
  const [name, page] = [formatHandler(webhook), consoleHref(["services", service])];
  if (code === "webhook-deliveries-rejected") {
    return {
      ...webhook,
      kind: "rejected",
      title: `The webhook ${name} is rejecting all deliveries`,
      outlook:
        "Check that the handler is running and uses the provider's current secret. Then ask the provider to redeliver the rejected requests",
      actions: [suggestPage("Inspect the service", page, "services", "describe", service)],
    };
  }
  const actions = [suggestPage("Inspect the queued deliveries", page, "webhook-queue", "list", name)];
  if (code === "webhook-queue-stuck") {
    const outlook = "The deliveries stay in the queue, and start when their verifier works again";
    return {
      ...webhook,
      title: `Deliveries to the webhook ${name} are stuck in the queue`,
      outlook,
      actions,
    };
  }
  const outlook = `If they are genuine, correct the handler within three days, and run holdfast webhook-queue retry ${name}. Otherwise, delete them`;
  return { ...webhook, title: `Queued deliveries to the webhook ${name} were rejected`, outlook, actions };
}
