import type { CallFilterName } from "@holdfast/protocol";

/** The label of each invocation filter, as in "Service payments". */
export const FILTER_LABELS: Readonly<Record<CallFilterName, string>> = {
  ids: "ID is one of",
  idPrefix: "ID prefix",
  service: "Service",
  handler: "Handler",
  key: "Key",
  scope: "Scope",
  tags: "Tag",
  status: "Status",
  reason: "Reason",
  deployment: "Deployment",
  result: "Result",
  createdBefore: "Created before",
  createdAfter: "Created after",
  longerThan: "Took longer than",
  shorterThan: "Took less than",
  idempotencyKey: "Idempotency key",
  failureContains: "Failure contains",
  failureGroup: "Failure group",
  caller: "Called by",
  event: "Started by event",
};
