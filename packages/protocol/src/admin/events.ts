/** The bodies of the routes under `/events`. */
import type { ValuePreview } from "./invocations.ts";

/** Selects retained events. An event must match every field that is present. */
export type EventSelection = {
  readonly name?: string | undefined;
  /** "" selects the events without a key. */
  readonly key?: string | undefined;
  /** "" selects the events without a scope. By default, all scopes are selected. */
  readonly scope?: string | undefined;
  readonly id?: string | undefined;
  /** An ISO date. Selects the events that were accepted before it. */
  readonly before?: string | undefined;
};

export type EventFilter = EventSelection & {
  /** An ISO date. Selects the events that were accepted at or after it. */
  readonly after?: string | undefined;
  /** Selects the events that a handler missed because a release had removed its subscription. */
  readonly missed?: boolean | undefined;
};

/** "key" orders events by scope, name, key and time. "time" lists the newest event first. */
export type EventSort = "key" | "time";

export type EventInfo = {
  readonly name: string;
  readonly key: string;
  readonly scope?: string;
  readonly id: string;
  readonly acceptedAt: string;
  /** The payload. It is hidden from viewers. */
  readonly value: ValuePreview;
  /** The handlers that the event was delivered to, as "service/handler". Absent if an older server accepted the event. */
  readonly deliveredTo?: readonly string[];
  readonly missed?: true;
};

/** Requires `name`, `key` or `scope`. */
export type DeleteEventsRequest = EventSelection & { readonly dryRun?: boolean | undefined };

export type DeletedEvents = {
  readonly deleted: number;
  /** The number of entries that were removed from batches that had not started. An event has one in each subscriber's batch. */
  readonly removedFromBatches: number;
};

export type RedeliverEventsRequest = EventFilter & {
  readonly name: string;
  readonly service: string;
  readonly handler: string;
  /** Also delivers the events that the handler has received, or may have received. Does not repair a failed invocation. */
  readonly again?: boolean | undefined;
  readonly dryRun?: boolean | undefined;
};

export type RedeliveredEvents = {
  readonly delivered: number;
  /** The numbers of selected events that were not delivered, by reason. */
  readonly skipped: {
    readonly alreadyDelivered: number;
    /** An older server accepted the event without recording its recipients. */
    readonly unknown: number;
    /** The handler belongs to an object or a workflow, and the event has no key. */
    readonly withoutKey: number;
  };
};
