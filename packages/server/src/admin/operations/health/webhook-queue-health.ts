/** Reports the problems and the size of a webhook queue. */

import { countNoun, HOUR, MINUTE } from "@holdfast/protocol";

import { type MetricSample, sample, type ServerProblem, toIso } from "../../../base/index.ts";
import type { WebhookQueueEntry, WebhookQueue } from "../../../ingress/index.ts";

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

export function measureWebhookQueue(queue: WebhookQueue): MetricSample[] {
  const entries = queue.select();
  const rejected = entries.filter(({ rejection }) => rejection !== undefined).length;
  return [
    sample("holdfast_webhook_queue_deliveries", entries.length - rejected, "waiting"),
    sample("holdfast_webhook_queue_deliveries", rejected, "rejected"),
    sample(
      "holdfast_webhook_queue_bytes",
      entries.reduce((sum, { bytes }) => sum + bytes, 0),
    ),
  ];
}
