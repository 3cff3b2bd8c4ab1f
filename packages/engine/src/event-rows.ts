/**
 * The rows of events. A *topic* holds the retained events of one name, key and scope, and the invocations that are waiting
 * for the next one. Every event has a *position*, which orders all events of the partition.
 */
import type { EventBatchRule } from "@holdfast/protocol";

import type { CancelOnVectorClock, CancelOnFilter, CancelOnEventId } from "./cancel-on-key.ts";
import type { HandlerTarget, InvocationOrigin } from "./rows.ts";

/** Identifies a topic. `key` is "" if the event has none. */
export type EventTopicId = {
  readonly name: string;
  readonly key: string;
  readonly scope?: string | undefined;
};

export type EventInput = EventTopicId & {
  /** Events with the same name, scope and ID are duplicates. */
  readonly id?: string | undefined;
  readonly value: Uint8Array;
  readonly origin?: CancelOnEventId | undefined;
};

/** The sender of a call or an event. Until it receives a cancellation, successors with its key and scope inherit its cutoffs. */
export type CancelOnSender = CancelOnFilter & {
  readonly scope?: string;
  readonly hasReceivedCancel: boolean;
};

/** See `tables/cancel-on-index.ts`. */
export type CancelOnLinkRow = {
  previous: string;
  next: string;
  /** In the head: the invocation that a sweep visits next, and whether a later event needs another pass. */
  sweep?: { next: string; repeats: boolean };
};

/** A subscribed handler, and the ID for its invocation. The proposer chooses the ID. */
export type EventRecipient = { readonly service: string; readonly handler: string; readonly id: string };

export type EventRow = {
  readonly position: number;
  /** The sender's ID, or one that is derived from the position. */
  readonly id: string;
  readonly value: Uint8Array;
  readonly origin?: CancelOnEventId;
};

export type RetainedEventRow = EventRow & EventRowStatus;

export type EventRowStatus = {
  /** The handlers that the event was delivered to, as "service/handler". Only in the coordinator, from the eighth edition on. */
  recipients?: readonly string[];
  /** Set while an event that started no handler counts in `OrphanedEventName.missed`. */
  isMissed?: true;
  /** The subscribers in whose partial `OrphanedEventName` the event counts. */
  missedBy?: readonly string[];
  /** A deleted event has no payload and no wait sees it. Until it expires, it still identifies duplicates and cancels. */
  isDeleted?: true;
};

/** Identifies an event by its position and by the key of the topic or batch that contains it. */
export type EventPointer = readonly [row: string, position: number];

/** An event name from which a release removed a subscriber. See `events/events-without-subscribers.ts`. */
export type OrphanedEventName = {
  readonly name: string;
  /** The former subscribers, as "service/handler". */
  subscribers: readonly string[];
  /** The number of retained events that the former subscribers missed, and that have not been redelivered. */
  missed: number;
  /** The time at which `missed` last rose from 0. */
  since: number;
  /** Set if other subscribers remained. Each removed subscriber then has its own entry. */
  readonly isPartial?: true;
  /** Some of the subscribers that were added before the first event was missed. They may do the removed subscriber's work. */
  addedSubscribers?: readonly string[];
  /** True if further events count as missed. */
  isCounting: boolean;
};

export type TopicRow = {
  /** Unique in the partition. The keys of the topic's events and waiters contain it. */
  readonly id: number;
  /** The retained events have the offsets first <= n < next. */
  first: number;
  next: number;
  /** All events before this offset are deleted. */
  deletedBefore?: number;
  /**
   * The waiters have the sequence numbers head <= n < tail, with gaps for invocations that have completed. The event of each
   * waiter before `due` has arrived.
   */
  head: number;
  due: number;
  tail: number;
  waiters: number;
  /** True while a timer for the next slice of deliveries exists. */
  isDelivering: boolean;
};

/** The newest expired event of a topic. The server removes the row when no invocation from before `expiredAt` can still wait. */
export type ExpiredEventRow = { position: number; expiredAt: number };

/** An invocation that is waiting for the event at `offset`. */
export type EventWaiterRow = {
  readonly topic: string;
  readonly id: string;
  readonly completionId: number;
  readonly offset: number;
};

/** A recipient as it was resolved when the event was accepted. */
export type SubscriberCall = {
  readonly id: string;
  readonly target: HandlerTarget;
  readonly batch?: EventBatchRule;
  readonly predecessor?: CancelOnSender;
  /** The clock of the sending handler's partition. */
  readonly clock?: CancelOnVectorClock;
  /** Set with a restore window, if a handler has sent the event. */
  readonly origin?: InvocationOrigin;
};

/** An accepted event whose subscribers have not all been started. */
export type PendingEventRow = EventRow & {
  readonly name: string;
  readonly key: string;
  /** The remaining subscribers, in reverse order. */
  readonly starts: SubscriberCall[];
};

export type SubscriberEvent = EventRow & { readonly name: string; readonly key: string };

/** The events that are waiting to start a handler together. */
export type EventBatchRow = {
  readonly id: string;
  readonly target: HandlerTarget;
  readonly timer: string;
  bytes: number;
  events: SubscriberEvent[];
};

/** The counters of all events: one row. */
export type EventCountersRow = {
  /** The position of the newest event. */
  position: number;
  /** The pending events have the sequence numbers head <= n < tail. */
  head: number;
  tail: number;
  /** True while a timer for the next slice of starts exists. */
  isStarting: boolean;
  /** The number of topics with `isDelivering`. */
  delivering: number;
  /** With several partitions, the position that precedes the first event that they shared. */
  sharedAfter?: number;
  /** True while the coordinator has asked the other partitions to reject new events. */
  isBusy?: boolean;
  /** The number of unfinished sweeps (see `lifecycle/cancel-on-event.ts`). Absent until an invocation has a cancel key. */
  cancelSweeps?: number;
  /** Absent until there are several partitions and a `cancelOn` event. */
  cancelClock?: CancelOnVectorClock;
  /** The partitions that have not been sent the current `cancelClock`. */
  clockUnsentTo?: readonly number[];
  /** Maintained by the coordinator. Absent if empty. */
  lostSubscriptions?: OrphanedEventName[];
};

type EventFields = { readonly event: Omit<EventInput, "value">; readonly bytes: Uint8Array };

/** Brings a handler's event to the coordinator, with the subscribers that the handler's partition has resolved. */
export type EmitEventMessage = EventFields & {
  readonly kind: "emit";
  readonly starts: readonly SubscriberCall[];
};

export type EventRelayMessage =
  | EmitEventMessage
  | (EventFields & { readonly kind: "event"; readonly position: number })
  | { readonly kind: "delete-events"; readonly events: readonly EventPointer[] }
  | { readonly kind: "cancel-clock"; readonly clock: CancelOnVectorClock }
  | { readonly kind: "event-pressure"; readonly isBusy: boolean };
