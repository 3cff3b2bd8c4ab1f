/**
 * The documents that store alerts. They contain no receiver URL, key or secret, so a restored backup cannot contact a
 * receiver.
 */

import { ALERT_FORMATS, INCIDENT_SEVERITIES, type AlertFormat } from "@holdfast/protocol";

import { shape, StoredDocument } from "../../base/index.ts";
import { ALERT_EVENTS, type Alert } from "./alert.ts";

/** The key prefix of thread documents. The full key is "alerts/FINGERPRINT/INCIDENT". */
export const ALERT_THREAD_PREFIX = "alerts/";
export const LEGACY_ALERTS_KEY = "webhook/incidents";

/**
 * The alerts of one incident for one receiver. A thread exists from the first alert until the receiver has responded to the
 * resolution.
 */
export type AlertThread = {
  readonly receiver: string;
  readonly format: AlertFormat;
  /** The alert that was queued last. */
  readonly latest: Alert;
  /** True if the receiver has accepted an alert of this incident. */
  readonly isDelivered: boolean;
  /** `order` increases across all threads of the receiver. */
  readonly pending: Array<{ readonly order: number; readonly alert: Alert }>;
  /** The time at which a server first started without this receiver. */
  readonly removedAt?: number | undefined;
};

/**
 * The state that is migrated from release 0.1.0. That release had one receiver, stored only its queue, and did not record
 * which alerts it had delivered.
 */
export type LegacyAlertState = {
  /** Alerts queued by release 0.1.0 that no receiver has taken over yet. */
  readonly queue: Alert[];
  /** False until the incidents that were open at the upgrade have threads. */
  readonly isMigrated: boolean;
};

const optionalString = shape.optional(shape.string);

const alertShape = shape.object<Alert>({
  id: shape.string,
  event: shape.oneOf(...ALERT_EVENTS),
  incident: shape.string,
  kind: shape.string,
  severity: shape.oneOf(...INCIDENT_SEVERITIES),
  service: optionalString,
  handler: optionalString,
  key: optionalString,
  receiver: optionalString,
  calls: shape.number,
  since: shape.string,
  healedAt: optionalString,
  url: (value) => (typeof value === "string" && URL.canParse(value) ? undefined : ""),
  lines: shape.array(shape.string),
});

export const alertThreadDocument: StoredDocument<AlertThread> = new StoredDocument({
  name: "alert queue",
  shape: shape.object<AlertThread>({
    receiver: shape.string,
    format: shape.oneOf(...ALERT_FORMATS),
    latest: alertShape,
    isDelivered: shape.boolean,
    pending: shape.array(
      shape.object<AlertThread["pending"][number]>({ order: shape.number, alert: alertShape }),
    ),
    removedAt: shape.optional(shape.number),
  }),
});

export const legacyAlertsDocument: StoredDocument<LegacyAlertState> = new StoredDocument({
  name: "alert queue",
  shape: shape.object<LegacyAlertState>({ queue: shape.array(alertShape), isMigrated: shape.boolean }),
  upgrades: [
    // Version 1 is an array of request bodies. The last line of `text` is the URL.
    (messages: ReadonlyArray<{ readonly text: string }>) => ({
      queue: messages.map(({ text, ...fields }) => ({ ...fields, lines: text.split("\n").slice(0, -1) })),
      isMigrated: false,
    }),
  ],
});
