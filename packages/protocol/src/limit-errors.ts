/** The error catalog entries for scopes, limit rules and pauses. */

import type { ErrorCatalogueEntry } from "./error-entry.ts";

export const limitErrors = {
  "scope-invalid": {
    status: 400,
    source: "ingress",
    message: "The scope or limit key is invalid: {reason}",
    hint: "Use short names, such as the name of a tenant. If you send a limit key, also send a scope.",
  },
  "queue-options-invalid": {
    status: 400,
    source: "ingress",
    message: "The queue options of the call are invalid: {reason}",
    hint: "Write the header like this: x-holdfast-queue: priority=3, expireAfter=5m.",
  },
  paused: {
    status: 503,
    source: "ingress",
    message: "{what} is paused: {reason}",
    hint: "No invocation was started. Retry after an operator has ended the pause.",
  },
  "limit-rule-invalid": {
    status: 400,
    source: "admin",
    message: "The rule is invalid: {reason}",
    hint: 'Examples of valid patterns are tenant-1, */builds, tenant-1/builds/eu and handler:mail/*. A "*" matches any one part.',
  },
  "limit-rule-not-found": {
    status: 404,
    source: "admin",
    message: 'There is no rule "{pattern}"',
    hint: "To list all rules, run holdfast rules list.",
  },
  "limit-rule-conflict": {
    status: 409,
    source: "admin",
    message: "The rule does not have the expected version: {reason}",
    hint: "Another request has changed the rule. Read the rule again, and retry with its current version.",
  },
} as const satisfies Readonly<Record<string, ErrorCatalogueEntry>>;
