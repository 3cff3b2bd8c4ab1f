/** Describes the health problems of webhooks as incidents of their handlers. */

import type { ServerProblem } from "../admin/problems.ts";
import { openPageAction } from "./actions.ts";
import { formatHandler, consolePath, type Finding } from "./finding.ts";

/** Returns the fields that replace those of a general server problem. Anyone can forge a delivery, so none is urgent. */
export function webhookDetails({ code, webhook }: ServerProblem): Partial<Finding> {
  if (webhook === undefined) return {};
  const { service } = webhook;
  const [name, page] = [formatHandler(webhook), consolePath(["services", service])];
  if (code === "webhook-deliveries-rejected") {
    return {
      ...webhook,
      kind: "rejected",
      title: `The webhook ${name} is rejecting all deliveries`,
      outlook:
        "Check that the handler is running and uses the provider's current secret. Then ask the provider to redeliver the rejected requests",
      actions: [openPageAction("Inspect the service", page, "services", "describe", service)],
    };
  }
  const actions = [openPageAction("Inspect the queued deliveries", page, "webhook-queue", "list", name)];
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
