/**
 * Lists every location of the store, and how `sys_retained_data` searches it. A location is a table, or a key prefix in the table
 * `meta`. An unlisted location could contain a secret, so the view omits it, and a test reports it.
 */

import { EXPIRED_EVENT_PREFIX, splitTopicKey } from "@holdfast/engine";

import {
  batchParts,
  invocationParts,
  limitRuleParts,
  objectParts,
  streamParts,
  topicParts,
  partitionMessageParts,
  wholeRow,
  type SplitRow,
} from "./row-parts.ts";
import { webhookBodyParts, webhookRequestParts, webhookTextParts } from "./webhook-parts.ts";

/**
 * - `owned`: the rows are among the parts of another row.
 * - `system`: the rows contain no value or key of a call, and some contain credentials.
 */
type Location = SplitRow | "owned" | "system";

const internal = wholeRow("internal");
const incident = wholeRow("incident");
const job = wholeRow("job");
const audit = wholeRow("audit");

/** Returns the address in a key whose name follows `segments` path segments. A history entry appends a space and its number. */
const scheduleAfter = (segments: number) => (key: string) => ({
  name: key.split("/").slice(segments).join("/").replace(/ \d+$/, ""),
});

/** The tables other than `meta`. */
export const TABLE_LOCATIONS: Readonly<Record<string, Location>> = {
  invocations: invocationParts,
  journal: "owned",
  objects: objectParts,
  inbox: internal,
  timers: internal,
  promises: internal,
  deployments: "system",
  invocation_groups: "system",
  store: "system",
};

/** The rows of the state machine. */
const ENGINE_LOCATIONS: Readonly<Record<string, Location>> = {
  streams: streamParts,
  lists: "owned",
  pages: "owned",
  topics: topicParts,
  events: "owned",
  "event-ids": "owned",
  batches: batchParts,
  "expired-events": wholeRow("event", (key) => splitTopicKey(key.slice(EXPIRED_EVENT_PREFIX.length))),
  schedules: wholeRow("schedule", scheduleAfter(2)),
  "schedule-times": wholeRow("schedule", scheduleAfter(1)),
  "schedule-deleted": wholeRow("schedule", scheduleAfter(1)),
  "schedule-profiles": wholeRow("schedule", scheduleAfter(4)),
  "limit-rules": limitRuleParts,
  "cancel-links": internal,
  deadlock: internal,
  "event-waiters": internal,
  groups: internal,
  lanes: internal,
  "partitions/ledgers": internal,
  "partitions/outbox": partitionMessageParts,
  "partitions/permits": internal,
  "pending-events": internal,
  restarts: internal,
  shares: internal,
  tasks: internal,
  backlog: "system",
  "event-log": "system",
  "log-mark": "system",
  partition: "system",
  "partitions/aliases": "system",
  "partitions/links": "system",
  "partitions/placement": "system",
  releases: "system",
  "routing-facts": "system",
  "schedule-totals": "system",
  "tag-paths": "system",
};

/** The documents of the server. */
const DOCUMENT_LOCATIONS: Readonly<Record<string, Location>> = {
  "webhook-queue/bodies": webhookBodyParts,
  "webhook-queue/entries": webhookTextParts,
  "webhook-queue/replies": webhookTextParts,
  "webhook-queue/requests": webhookRequestParts,
  jobs: job,
  "job-places": job,
  "job-plans": job,
  audit,
  "audit-links": audit,
  alerts: incident,
  incidents: incident,
  "merged-incidents": incident,
  "webhook/incidents": incident,
  "kafka/progress": wholeRow("subscription", (key) => ({ id: key.split("/")[3] })),
  "outbox/replies": internal,
  "roll-back": internal,
  backups: "system",
  "checked-calls": "system",
  "checked-release": "system",
  "early-removals": "system",
  "embedded-definitions": "system",
  "embedded-leader": "system",
  "expected-failures": "system",
  history: "system",
  "ids-secret": "system",
  "incident-cursors": "system",
  "kafka/cluster": "system",
  "kafka/handover": "system",
  "kafka/subscription": "system",
  "outbox/engine": "system",
  "outbox/history": "system",
  "outbox/released": "system",
  "outbox/run": "system",
  "outbox/started": "system",
  restore: "system",
  "short-retention": "system",
  "stream-tokens": "system",
};

export function findLocation(table: string, key: string): Location | undefined {
  if (table !== "meta") return TABLE_LOCATIONS[table];
  const [first = "", second = "", third = ""] = key.split("/", 3);
  return first === "documents"
    ? (DOCUMENT_LOCATIONS[second] ?? DOCUMENT_LOCATIONS[`${second}/${third}`])
    : (ENGINE_LOCATIONS[first] ?? ENGINE_LOCATIONS[`${first}/${second}`]);
}
