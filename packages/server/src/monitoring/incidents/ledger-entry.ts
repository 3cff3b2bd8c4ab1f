/** The storage format of incidents. Each incident is one document. */

import type { DocumentChange } from "@holdfast/engine";
import {
  type FailureKind,
  INCIDENT_EVENT_KINDS,
  INCIDENT_KINDS,
  INCIDENT_SEVERITIES,
  type IncidentSeverity,
} from "@holdfast/protocol";

import { FINE_TIER_STEP_MS, type TimelineEvent } from "../../admin/index.ts";
import { shape, DocumentCodec } from "../../base/index.ts";
import type { ExpiredFailureRecord, FailedKey } from "./expired-failure-records.ts";
import type { IncidentDetectorState, Finding, MissedRuns } from "./finding.ts";

export const INCIDENT_KEY_PREFIX = "incidents/";
/** The prefix of the incidents that partition 0 keeps for all partitions. Growth depends on both prefixes. */
export const MERGED_INCIDENT_PREFIX = "merged-incidents/";

export type StoredIncidentAck = {
  readonly at: number;
  readonly by?: string;
  readonly note?: string;
  /** The severity and the call count at the time of the acknowledgement. */
  readonly severity: IncidentSeverity;
  readonly calls: number;
};

type StoredFinding = Omit<Finding, "callIds" | "causes" | "firstFailureAt">;

export type StoredIncident = {
  readonly id: string;
  readonly seenAt: number;
  since: number;
  /** The earliest `firstFailureAt` of the findings. */
  firstFailureAt?: number;
  severity: IncidentSeverity;
  /** The time at which the incident reached this severity. */
  risenAt: number;
  /** The finding with the most calls, or with the longest wait. For an incident that lists invocations, the latest finding. */
  worst: StoredFinding;
  /** The first few `callIds` of the most recent finding. */
  callIds?: readonly string[];
  continuedIn?: string | undefined;
  wasCancelled?: true | undefined;
  /** The severity that has lasted long enough to be announced. */
  counted?: IncidentSeverity | undefined;
  storedAt?: number;
  healedAt?: number | undefined;
  /** True if the incident is closed. If the same finding recurs, it starts a new incident. */
  isOver?: true | undefined;
  acknowledgement?: StoredIncidentAck | undefined;
  /** True if the last event sent about the acknowledgement was "acknowledged" rather than "unacknowledged". */
  isAcknowledgementSent?: boolean;
  /** The IDs of the causes that earlier alerts have included. */
  announcedCauses?: readonly string[];
  /** A cause that has not been announced yet, and the time since which every check has found it. */
  pendingCause?: { readonly id: string; readonly since: number } | undefined;
  /** The number of alerts sent for new causes, and the earliest time of the next one. */
  causeAlerts?: { readonly count: number; readonly nextAt: number };
  /** Number of events so far. */
  events?: number;
  /** The events that the other fields do not preserve, oldest first. Absent in entries of earlier versions. */
  timeline?: readonly TimelineEvent[];
};

const { array, boolean, number, object, oneOf, opaque, optional, string } = shape;
const severity = oneOf(...INCIDENT_SEVERITIES);
const [text, flag] = [optional(string), optional(oneOf(true))];

const state = object<IncidentDetectorState>({
  baselineMs: optional(number),
  waitedMs: optional(number),
  missed: optional(
    array(
      object<MissedRuns>({ schedule: string, first: number, last: number, count: number, isMore: boolean }),
    ),
  ),
  newestFailureAt: optional(number),
  expired: optional(
    array(
      object<ExpiredFailureRecord>({
        id: string,
        at: number,
        key: string,
        message: string,
        group: string,
        kind: object<FailureKind>({ service: string, handler: string, step: text, code: string }),
        isRestart: boolean,
        firstAt: number,
        count: number,
        keys: array(object<FailedKey>({ at: number, key: string })),
      }),
    ),
  ),
  isFinal: flag,
  stopped: optional(
    object<{ count: number; pausedAt?: number }>({ count: number, pausedAt: optional(number) }),
  ),
});

const finding = object<StoredFinding>({
  identity: string,
  kind: oneOf(...INCIDENT_KINDS),
  severity,
  service: text,
  handler: text,
  key: text,
  receiver: text,
  since: number,
  title: string,
  impact: text,
  cause: text,
  outlook: text,
  calls: number,
  invocations: optional(array(string)),
  invocationKeys: optional(shape.record(string)),
  schedules: optional(array(string)),
  tags: array(opaque()),
  page: text,
  actions: array(opaque()),
  requiresAcknowledgement: flag,
  graceMs: optional(number),
  isUnsent: flag,
  state: optional(state),
});

export const INCIDENT_CODEC: DocumentCodec<StoredIncident> = new DocumentCodec({
  name: "incident",
  shape: object<StoredIncident>({
    id: string,
    seenAt: number,
    since: number,
    firstFailureAt: optional(number),
    severity,
    risenAt: number,
    worst: finding,
    callIds: optional(array(string)),
    continuedIn: text,
    wasCancelled: flag,
    counted: optional(severity),
    storedAt: optional(number),
    healedAt: optional(number),
    isOver: flag,
    acknowledgement: optional(
      object<StoredIncidentAck>({ at: number, by: text, note: text, severity, calls: number }),
    ),
    isAcknowledgementSent: optional(boolean),
    announcedCauses: optional(array(string)),
    pendingCause: optional(object<{ id: string; since: number }>({ id: string, since: number })),
    causeAlerts: optional(object<{ count: number; nextAt: number }>({ count: number, nextAt: number })),
    events: optional(number),
    timeline: optional(
      array(
        object<TimelineEvent>({ at: number, kind: oneOf(...INCIDENT_EVENT_KINDS), text: string, by: text }),
      ),
    ),
  }),
});

export function toIncidentDocumentChange(entry: StoredIncident, prefix: string): DocumentChange {
  return { key: prefix + entry.id, text: INCIDENT_CODEC.write(entry) };
}

export function incidentRemovalChange({ id }: StoredIncident, prefix: string): DocumentChange {
  return { key: prefix + id, text: undefined };
}

/** Returns the time of the first failure, if it is known and no other finding began in an earlier interval. */
export function incidentFirstFailureAt({
  since,
  firstFailureAt,
}: Pick<StoredIncident, "since" | "firstFailureAt">): number | undefined {
  return firstFailureAt !== undefined && firstFailureAt < since + FINE_TIER_STEP_MS
    ? Math.max(since, firstFailureAt)
    : undefined;
}
