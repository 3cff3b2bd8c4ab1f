/**
 * Reports the deliveries that a webhook rejected without storing them. The server cannot see whether the provider has sent them
 * again, so only an acknowledgement closes the incident. The stored incident carries the total across restarts.
 */

import { countNoun, formatIncidentTime } from "@holdfast/protocol";

import type { WebhookRejectionCounts } from "../../base/index.ts";
import type { Engine } from "../../runtime/index.ts";
import { consoleHref, type Finding, formatHandler, type HandlerName, shortenText } from "./finding.ts";
import { suggestPage } from "./suggested-actions.ts";

const IDENTITY_PREFIX = "missed-deliveries ";

/** Adds the new counts to the `open` findings. It resets those counts, so update the ledger in the same tick. */
export function takeMissedDeliveries(engine: Engine, open: readonly Finding[]): Finding[] {
  const { rejections } = engine.verifications;
  const now = engine.now();
  const own = open.filter(({ identity }) => identity.startsWith(IDENTITY_PREFIX));
  const findings = new Map(own.map((finding) => [finding.identity, finding]));
  for (const missed of rejections.takeMissed(now))
    findings.set(identityOf(missed), findingOf(missed, findings.get(identityOf(missed))));
  // A webhook that still rejects all deliveries has its own ticket, so the second alert waits until a redelivery can succeed.
  const rejecting = new Set(rejections.persistent(now).map(identityOf));
  return Array.from(findings, ([identity, finding]) => ({
    ...finding,
    severity: rejecting.has(identity) ? "note" : "ticket",
  }));
}

function identityOf(webhook: HandlerName): string {
  return IDENTITY_PREFIX + formatHandler(webhook);
}

function findingOf(missed: WebhookRejectionCounts, earlier: Finding | undefined): Finding {
  const { service, handler, count, firstAt, lastAt, message } = missed;
  const calls = count + (earlier?.calls ?? 0);
  const since = Math.min(firstAt, earlier?.since ?? Infinity);
  const page = consoleHref(["services", service]);
  return {
    identity: identityOf(missed),
    kind: "rejected",
    severity: "ticket",
    requiresAcknowledgement: true,
    service,
    handler,
    since,
    title: `Deliveries to the webhook ${formatHandler(missed)} may be missing`,
    impact: `${countNoun(calls, "request was", "requests were")} rejected and not stored`,
    cause: shortenText(message),
    outlook: `The deliveries are lost unless the provider retries them. Fix the cause, and ask the provider to redeliver those that failed between ${formatIncidentTime(since)} and ${formatIncidentTime(lastAt)}`,
    calls,
    tags: [],
    actions: [suggestPage("Inspect the service", page, "services", "describe", service)],
  };
}
