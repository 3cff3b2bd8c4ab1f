/** The error catalog entries for streams and events. */

import type { ErrorEntry } from "./error-entry.ts";

export const streamErrors = {
  "stream-trimmed": {
    status: 410,
    source: "ingress",
    message: 'The stream "{name}" no longer has the items after this position',
    hint: "Discard the position, and read the stream from its start. To keep items longer, raise the stream's retention or size limit.",
  },
  "event-invalid": {
    status: 400,
    source: "ingress",
    message: "The event cannot be sent: {reason}",
    hint: "See docs/guides/events.md for the rules on names, keys and sizes.",
  },
} as const satisfies Record<string, ErrorEntry>;
