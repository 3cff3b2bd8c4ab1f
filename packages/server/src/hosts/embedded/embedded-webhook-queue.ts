/** An embedded engine has no ingress, but it processes the webhook deliveries that a server has queued in its directory. */

import { webhookQueueProblems } from "../../admin/index.ts";
import { defaultCallLimits, WebhookQueue, WebhookQueueWorker } from "../../ingress/index.ts";
import type { Engine } from "../../runtime/index.ts";
import { ProblemLog } from "../standalone/problem-log.ts";

/** Processes the queue until `opened` is disposed. A console reports problems itself. */
export function openWebhookQueue(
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
  if (hasConsole) return queue;
  const log = new ProblemLog(
    () => webhookQueueProblems(queue, engine.now()),
    ({ message }, lastedMs) => onWarning(lastedMs === undefined ? message : `Resolved: ${message}`),
  );
  opened.defer(() => log.close());
  return queue;
}
