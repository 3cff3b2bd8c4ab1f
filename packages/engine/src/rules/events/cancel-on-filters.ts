/**
 * Decides which events cancel an invocation of a handler with `cancelOn`. The decision compares the invocation's cutoffs with the
 * stored events, so it does not depend on whether the invocation or the event reaches a partition first.
 */
import { MessageType, type Command } from "@holdfast/protocol";

import type { CancelOnFilter, CancelEventStartPosition } from "../../cancel-on-key.ts";
import type { CancelOnSender } from "../../event-rows.ts";
import type { Invocation, InvocationExtras, HandlerTarget } from "../../rows.ts";
import { topicKey } from "../../tables/event-tables.ts";
import type { Tables } from "../../tables/tables.ts";
import { vectorClockCoversEvent } from "../partitions/cancel-event-vector-clock.ts";
import { eventAtOffset } from "./event-topics.ts";

/** Returns the `cancelOn` option in the newest revision of a handler. */
export function cancelOnEventNames(
  tables: Tables,
  { service, handler }: HandlerTarget,
): readonly string[] | undefined {
  if (tables.cancelledHandlers.size === 0 || !tables.hasBehavior("cancelOnEvents")) return undefined;
  return tables.service(service)?.handlers.get(handler)?.cancelOn;
}

/** Returns the cancel key of a new invocation, or undefined if no event can cancel it. `key` applies to a plain service. */
export function cancelOnFilterFor(
  tables: Tables,
  target: HandlerTarget,
  key: string | undefined,
  cutoff: CancelEventStartPosition,
  predecessor?: CancelOnSender,
): CancelOnFilter | undefined {
  const names = [...new Set(cancelOnEventNames(tables, target))];
  const shared = predecessor?.events.filter(({ name }) => names.includes(name)) ?? [];
  const own = target.key || key || (shared.length > 0 ? predecessor?.key : undefined);
  if (names.length === 0 || own === undefined) return undefined;
  const inherited =
    predecessor?.key === own && predecessor.scope === target.scope && !predecessor.hasReceivedCancel
      ? shared
      : [];
  return {
    key: own,
    events: names.map((name) => inherited.find((each) => each.name === name) ?? { name, ...cutoff }),
  };
}

/** Returns what the invocations that a command starts can inherit from its sender. */
export function inheritableCancelOn(
  { extras, target }: Readonly<Invocation>,
  { cancelsBefore = 0 }: Command,
): CancelOnSender | undefined {
  if (extras?.cancelKey === undefined) return undefined;
  const { key, events } = extras.cancelKey;
  const hasReceivedCancel = cancelsBefore > 0 && cancelsBefore >= (extras.cancels ?? 0);
  return { key, events, hasReceivedCancel, ...(target.scope !== undefined && { scope: target.scope }) };
}

/** Returns the cutoff of a call that this partition accepts now. */
export function cancelOnCutoffNow({ events }: Tables): CancelEventStartPosition {
  const { position: after, cancelClock: clock } = events.log;
  return { after, ...(clock && { clock }) };
}

/** Adds the cancel key to the extras of a handler's call or send. */
export function withCancelOnKey(
  tables: Tables,
  target: HandlerTarget,
  sender: Readonly<Invocation>,
  command: Command,
  extras: InvocationExtras | undefined,
): InvocationExtras | undefined {
  if (cancelOnEventNames(tables, target) === undefined) return extras;
  const key = extras?.queueing?.group;
  const predecessor = inheritableCancelOn(sender, command);
  const cancelKey = cancelOnFilterFor(tables, target, key, cancelOnCutoffNow(tables), predecessor);
  if (cancelKey === undefined) return extras;
  // The event that cancels the caller must not interrupt its cleanup.
  const isExempt = command.type === MessageType.Call && command.isCleanup === true;
  return { ...extras, cancelKey: isExempt ? { ...cancelKey, events: [] } : cancelKey };
}

/** Returns a stored event that cancels the owner of a cancel key, and has not been applied to it. */
export function cancellingEvent(
  tables: Tables,
  { scope }: HandlerTarget,
  { key, events, appliedUpTo = 0 }: CancelOnFilter,
): { readonly name: string; readonly id: string } | undefined {
  for (const { name, after, clock = {} } of events) {
    const topic = tables.events.topics.get(topicKey({ name, key, scope }));
    if (topic === undefined) continue;
    for (let offset = topic.next - 1; offset >= topic.first; offset--) {
      const event = eventAtOffset(tables, topic, offset);
      if (event.position <= Math.max(after, appliedUpTo)) break;
      if (!vectorClockCoversEvent(clock, event)) return { name, id: event.id };
    }
  }
  return undefined;
}

/** Returns true if an unfinished sweep will cancel the invocation. */
export function isPendingCancelOnSweep(
  tables: Tables,
  { target, extras, status }: Readonly<Invocation>,
): boolean {
  if (extras?.cancelKey === undefined || status === "completed" || !tables.events.isSweeping) return false;
  return cancellingEvent(tables, target, extras.cancelKey) !== undefined;
}
