/** What the webhook gets about an incident. */

import { incidentTimes, type Incident } from "@holdfast/protocol";

import { chatText, type WebhookMessage } from "../webhook/webhook.ts";
import { pageOf } from "./finding.ts";
import type { News } from "./ledger.ts";

export function addressOf(consoleUrl: string, { id }: Incident): string {
  return `${consoleUrl.replace(/\/+$/, "")}/#${pageOf(["incidents", id])}`;
}

export function messageOf({ event, incident }: News, consoleUrl: string): WebhookMessage {
  const { id, kind, severity, service, handler, key, since, healedAt, calls } = incident;
  const { title, impact, cause, outlook } = incident;
  const url = addressOf(consoleUrl, incident);
  const lines =
    event === "healed"
      ? [`Healed: ${inUtc(title)}`, `It lasted ${inUtc(incidentTimes(incident))}`]
      : [
          `${severity === "page" ? "Urgent" : "Can wait"}: ${inUtc(title)}`,
          impact,
          cause,
          outlook && inUtc(outlook),
        ];
  return {
    id: `${id}-${event}`,
    text: `${chatText(lines.filter(Boolean).join("\n"))}\n${url}`,
    event,
    incident: id,
    kind,
    severity,
    service,
    handler,
    key,
    calls,
    since,
    healedAt,
    url,
  };
}

function inUtc(sentence: string): string {
  return sentence.replaceAll(/\b(\d{4}-\d\d-\d\d)T(\d\d:\d\d)Z/g, "$1 $2 UTC");
}
