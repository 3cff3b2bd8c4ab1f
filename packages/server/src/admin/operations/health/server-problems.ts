/** Detects problems with a running server, for `/health` and for the log. */

import { activeRestoreWindowMs, IN_PROCESS_SCHEME, type DeploymentRow } from "@holdfast/engine";
import { countNoun, HOUR, MINUTE, formatDuration } from "@holdfast/protocol";

import {
  type MetricSample,
  toSample,
  type ServerProblem,
  toIso,
  type ReloadingCertificate,
} from "../../../base/index.ts";
import type { WebhookQueueEntry, WebhookQueue } from "../../../ingress/index.ts";
import { type EngineAccess, outdatedDataWarning, PASSIVE_REASON } from "../../../runtime/index.ts";
import { unprotectedSdkWarnings } from "../deployments/unprotected-sdk.ts";

/** The minimum clock offset that is reported, in milliseconds. Users are unlikely to notice a smaller offset. */
const CLOCK_AHEAD_MS_MIN = 60_000;
const SERVICES_MAX = 5;
const CERTIFICATE_ENDS_MS_MAX = 14 * 86_400_000;
/**
 * Short-lived certificates are renewed with a third of their lifetime left. With less than this fraction left, the renewal
 * is overdue.
 */
const CERTIFICATE_ENDS_SHARE_MAX = 1 / 4;

export function serverProblems(
  engine: EngineAccess,
  certificates: readonly ReloadingCertificate[] = [],
): readonly ServerProblem[] {
  const { status, reason, deploymentsUnreachable, deploymentRefusals, clockAheadMs } = engine.health();
  const problems: ServerProblem[] =
    status === "ok" || reason === undefined ? [] : [{ code: status, message: reason }];
  if (engine.isPassive) problems.push(...passiveProblems(engine));
  for (const id of deploymentsUnreachable) {
    const row = engine.tables.deployments.get(id);
    // An unreachable deployment without in-flight invocations is not a problem. It may be an old version that was shut down.
    if (row !== undefined && row.live > 0) problems.push(unreachable(row, deploymentRefusals?.get(id)));
  }
  problems.push(...rejectingWebhooks(engine), ...unprotectedDeployments(engine));
  if (clockAheadMs >= CLOCK_AHEAD_MS_MIN) problems.push(clockAhead(clockAheadMs));
  for (const certificate of certificates)
    problems.push(...serverCertificateProblems(certificate, Date.now()));
  return problems;
}

/**
 * Returns a key that identifies a problem. Most messages are excluded from the key, because they contain changing numbers.
 * The message of a "degraded" problem is included, because it identifies the cause.
 */
export function serverProblemKey(problem: ServerProblem): string {
  const { code, message, subscription, partition, webhook } = problem;
  const { deployment = "", certificate = "", receiver = "" } = problem;
  if (webhook !== undefined) return `${code} ${webhook.service}/${webhook.handler}`;
  return `${code} ${deployment} ${certificate} ${code === "degraded" ? message : (subscription ?? partition ?? receiver)}`;
}

/** Returns the number of problems with each code. */
export function serverProblemMetrics(problems: readonly ServerProblem[]): MetricSample[] {
  // Always include one sample, so that a server without problems can be distinguished from one that is not being scraped.
  const counts = new Map([["degraded", 0]]);
  for (const { code } of problems) counts.set(code, (counts.get(code) ?? 0) + 1);
  return [...counts].map(([code, count]) => toSample("holdfast_problems", count, code));
}

/** `now` is the machine's time rather than the engine's, because clients compare with their own clocks. */
export function serverCertificateProblems(
  { files, current, failure }: Pick<ReloadingCertificate, "files" | "current" | "failure">,
  now: number,
): readonly ServerProblem[] {
  const { certFile } = files;
  const { validFrom, validUntil } = current;
  const problems: ServerProblem[] = [];
  if (failure !== undefined) {
    const message = `The new certificate was not loaded, so the previous one is still in use: ${failure}`;
    problems.push({ code: "certificate-invalid", message, certificate: certFile });
  }
  const leftMs = validUntil - now;
  const warnMs = Math.min(CERTIFICATE_ENDS_MS_MAX, (validUntil - validFrom) * CERTIFICATE_ENDS_SHARE_MAX);
  const when = leftMs <= 0 ? "has expired, so clients reject it" : `expires in ${formatDuration(leftMs, 1)}`;
  if (leftMs < warnMs) {
    const message = `The certificate in ${certFile} ${when} (${toIso(validUntil)}). Renew it; the server reloads it automatically`;
    problems.push({ code: "certificate-ends", message, certificate: certFile });
  }
  if (validFrom > now) {
    const message = `The certificate in ${certFile} is not valid until ${toIso(validFrom)}. Clients reject it until then`;
    problems.push({ code: "certificate-not-yet-valid", message, certificate: certFile });
  }
  return problems;
}

function unreachable(
  { id, url, live, manifest }: Readonly<DeploymentRow>,
  rejection: string | undefined,
): ServerProblem {
  const names = manifest.services.map(({ name }) => name);
  const listed = names.slice(0, SERVICES_MAX).join(", ");
  const services = names.length > SERVICES_MAX ? `${listed}, …` : listed;
  const [where, advice] = url.startsWith(IN_PROCESS_SCHEME)
    ? ["that ran in the engine's process", "Resume the invocations on another deployment"]
    : [`at ${url}`, "Start their process, or change the deployment's address"];
  const waiting = `${live} ${live === 1 ? "invocation needs" : "invocations need"} them`;
  return {
    code: "deployment-unavailable",
    message:
      rejection === undefined
        ? `The handlers ${where} (${services}) are unreachable; ${waiting}. ${advice}`
        : `The handlers ${where} (${services}) are running but reject requests from this server; ${waiting}. ${rejection}`,
    deployment: id,
  };
}

function passiveProblems(engine: EngineAccess): ServerProblem[] {
  const warning = outdatedDataWarning(engine.tables, engine.now());
  return [
    { code: "passive", message: `The server only serves reads, because ${PASSIVE_REASON}` },
    ...(warning === undefined ? [] : [{ code: "restore-window-exceeded", message: warning }]),
  ];
}

/** Reports only the deployments that receive new calls. The others end with their in-flight invocations. */
function unprotectedDeployments({ tables }: EngineAccess): ServerProblem[] {
  if (activeRestoreWindowMs(tables) === 0) return [];
  const routes = [...tables.services.values()].filter(({ retiredAt }) => retiredAt === undefined);
  return [...new Set(routes.map(({ deployment }) => deployment))].flatMap((deployment) =>
    unprotectedSdkWarnings(tables, tables.deployments.get(deployment)?.manifest ?? { sdk: "" }).map(
      (warning) => ({
        code: "sdk-ignores-restore-window",
        message: `Deployment ${deployment}: ${warning}`,
        deployment,
      }),
    ),
  );
}

function rejectingWebhooks(engine: EngineAccess): ServerProblem[] {
  return engine.verifications.rejections
    .persistent(engine.now())
    .filter(
      ({ service, handler }) => engine.tables.service(service)?.handlers.get(handler)?.verifies === true,
    )
    .map(({ service, handler, count, firstAt, message }) => ({
      code: "webhook-deliveries-rejected",
      message: `The webhook ${service}/${handler} has rejected the last ${count} deliveries, and has accepted none since ${toIso(firstAt)}. Last error: ${message}`,
      since: toIso(firstAt),
      webhook: { service, handler },
    }));
}

function clockAhead(aheadMs: number): ServerProblem {
  return {
    code: "clock-ahead",
    message:
      `The engine's clock is ${formatDuration(aheadMs, 1)} ahead of the system clock, because the system clock was set back ` +
      "and the engine's clock never moves backward. Timers keep their full duration, but displayed times are ahead by that amount",
  };
}

// Reports the problems and the size of a webhook queue.

/** A deployment normally takes less time. */
const STUCK_AFTER_MS = 5 * MINUTE;
/** How long the loss of a delivery is reported. */
const OVERFLOW_REPORTED_MS = HOUR;

export function webhookQueueProblems(queue: WebhookQueue, now: number): ServerProblem[] {
  const stuck = queue
    .select({ status: "waiting" })
    .filter(({ receivedAt }) => now - receivedAt >= STUCK_AFTER_MS);
  const problems = [
    ...perHandler(
      stuck,
      "webhook-queue-stuck",
      (deliveries, { receivedAt, attempts }) =>
        `${deliveries} cannot be started. The oldest arrived at ${toIso(receivedAt)}. Last error: ${attempts.lastError ?? "none"}`,
    ),
    ...perHandler(
      queue.select({ status: "rejected" }),
      "webhook-queue-rejected",
      (deliveries, { rejection }) =>
        `${deliveries} will not run without a retry. First error: ${rejection?.message}`,
    ),
    ...queue.unreadable.slice(0, 1).map(({ message }) => ({ code: "webhook-queue-unreadable", message })),
  ];
  const { overflowedAt = -Infinity } = queue;
  if (now - overflowedAt < OVERFLOW_REPORTED_MS) {
    const message = `The webhook queue was full at ${toIso(overflowedAt)}, so it did not accept a new delivery, or deleted a rejected one. Start the handlers or raise ingress.webhookQueueBytesMax, and ask the provider to redeliver`;
    problems.push({ code: "webhook-queue-full", message });
  }
  return problems;
}

function perHandler(
  entries: readonly WebhookQueueEntry[],
  code: string,
  messageOf: (deliveries: string, oldest: WebhookQueueEntry) => string,
): ServerProblem[] {
  return [...Map.groupBy(entries, ({ service, handler }) => `${service}/${handler}`)].flatMap(([name, own]) =>
    own.slice(0, 1).map((oldest) => ({
      code,
      message: messageOf(
        `${countNoun(own.length, "queued delivery", "queued deliveries")} to ${name}`,
        oldest,
      ),
      webhook: { service: oldest.service, handler: oldest.handler },
    })),
  );
}

export function webhookQueueMetrics(queue: WebhookQueue): MetricSample[] {
  const entries = queue.select();
  const rejected = entries.filter(({ rejection }) => rejection !== undefined).length;
  return [
    toSample("holdfast_webhook_queue_deliveries", entries.length - rejected, "waiting"),
    toSample("holdfast_webhook_queue_deliveries", rejected, "rejected"),
    toSample(
      "holdfast_webhook_queue_bytes",
      entries.reduce((sum, { bytes }) => sum + bytes, 0),
    ),
  ];
}
