/** The error catalog entries for streams and events. */

import type { ErrorCatalogueEntry } from "./error-entry.ts";

export const streamErrors = {
  "stream-trimmed": {
    status: 410,
    source: "ingress",
    message: 'The stream "{name}" no longer has the items after this position',
    hint: "Discard the position, and read the stream from its start. To keep items longer, raise the stream's retention or size limit.",
  },
  "stream-token-invalid": {
    status: 401,
    source: "ingress",
    message: "The stream token {reason}",
    hint: "Get a new token from your backend, with the same name and scope as in the request.",
  },
  "stream-token-insufficient": {
    status: 403,
    source: "ingress",
    message: "The stream token does not allow {action}",
    hint: "Check the options cancel and invocationId with which your backend creates the token.",
  },
  "list-not-found": {
    status: 404,
    source: "admin",
    message: '{service}/{key} has no list "{name}"',
    hint: "Check the name and the scope. A list exists only while it has items.",
  },
  "backend-required": {
    status: 403,
    source: "ingress",
    message: 'The caller "{principal}" is not allowed to {action}',
    hint: "If the caller is one of your own programs, add its name to ingress.backends. For an end user, create a stream token in your backend, or send the event from a handler.",
  },
  "event-invalid": {
    status: 400,
    source: "ingress",
    message: "The event cannot be sent: {reason}",
    hint: "See docs/guides/events.md for the rules on names, keys and sizes.",
  },
} as const satisfies Record<string, ErrorCatalogueEntry>;
