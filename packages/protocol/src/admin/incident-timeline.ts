/** `GET /incidents/{id}`: an incident with the recorded events of its history. */

import type { Incident } from "./incidents.ts";

export const INCIDENT_EVENT_KINDS = [
  "release",
  "started",
  "detected",
  "severity",
  "alert",
  "acknowledged",
  "unacknowledged",
  "action",
  "resolved",
] as const;

export type IncidentEvent = {
  readonly at: string;
  readonly kind: (typeof INCIDENT_EVENT_KINDS)[number];
  /** A description of the event. It can contain text that an operator wrote. */
  readonly text: string;
  /** The name of the operator's admin token, if it has one. */
  readonly by?: string;
};

export type IncidentDetail = Incident & {
  /** The events, oldest first. */
  readonly timeline: readonly IncidentEvent[];
};
