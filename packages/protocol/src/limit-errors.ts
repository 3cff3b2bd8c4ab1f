/** The part of the error catalog for scopes, limit rules and pauses. */

import type { ErrorEntry } from "./error-entry.ts";

export const limitErrors = {
  "scope-invalid": {
    status: 400,
    source: "ingress",
    message: "The scope or limit key is invalid: {reason}",
    hint: "Use short names, such as that of a tenant, and a limit key only with a scope.",
  },
  "queue-options-invalid": {
    status: 400,
    source: "ingress",
    message: "The options of the call for its wait are invalid: {reason}",
    hint: "Write the header as in x-holdfast-queue: priority=3, expireAfter=5m.",
  },
  paused: {
    status: 503,
    source: "ingress",
    message: "{what} is paused: {reason}",
    hint: "Nothing was started. Try again when an operator has ended the pause.",
  },
  "limit-rule-invalid": {
    status: 400,
    source: "admin",
    message: "The rule is invalid: {reason}",
    hint: 'Examples of patterns are tenant-1, */builds and tenant-1/builds/eu, where "*" stands for any part; and handler:mail/*.',
  },
  "limit-rule-not-found": {
    status: 404,
    source: "admin",
    message: 'There is no rule "{pattern}"',
    hint: "holdfast rules list shows all rules.",
  },
  "limit-rule-conflict": {
    status: 409,
    source: "admin",
    message: "The rule has another version: {reason}",
    hint: "It was changed in the meantime. Read the rule again, and change its present version.",
  },
} as const satisfies Readonly<Record<string, ErrorEntry>>;
