import type { RequestEventCommand } from "./extension-messages.ts";

/** Identifies the event that a wait receives. */
export type EventWaitQuery = Pick<RequestEventCommand, "event" | "key" | "scope" | "after" | "lookBackMs">;

/** `received` is the encoded `ReceivedEvent`. It is absent if the wait would stay pending. */
export type EventLookup = EventWaitQuery & { readonly received?: Uint8Array };

/** `items` are the newest items of the list, which may be fewer than `length`. */
export type ListTail = {
  readonly name: string;
  readonly length: number;
  readonly items: readonly Uint8Array[];
};

/** An older server sends neither field. */
export type ReplayLookAheadData = {
  /**
   * Only a replay reveals which events a handler waits for. The SDK therefore reports the queries that are missing here in
   * `LookAheadResult.eventQueries`, and the check is repeated with their results.
   */
  readonly events?: readonly EventLookup[];
  /** All lists of the invocation's key. */
  readonly lists?: readonly ListTail[];
};

/** The maximum number of times that one replay check is repeated with more events. */
export const EVENT_LOOKUP_ROUNDS_MAX = 8;

export function toEventQuery({ event, key, scope, after, lookBackMs }: EventWaitQuery): EventWaitQuery {
  return { event, key, scope, after, lookBackMs };
}

export function eventQueryKey(query: EventWaitQuery): string {
  return JSON.stringify(toEventQuery(query));
}

export function isEventQuery(value: unknown): value is EventWaitQuery {
  const { event, key, scope, after, lookBackMs } = { ...(value as object) } as Record<string, unknown>;
  return (
    [event, key, scope].every((text) => typeof text === "string") &&
    [after, lookBackMs].every((number) => typeof number === "number" && number >= 0)
  );
}
