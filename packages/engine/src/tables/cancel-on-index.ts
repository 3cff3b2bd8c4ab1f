/**
 * Lists the in-flight invocations that the events of each topic can cancel, oldest first. The lists are doubly linked, so a
 * change takes constant time and completed invocations leave no gaps. The link with the ID "" is the head of its list.
 */
import { must } from "../assert.ts";
import type { CancelOnLinkRow } from "../event-rows.ts";
import type { Invocation } from "../rows.ts";
import { topicKey, type EventTables } from "./event-tables.ts";

export const CANCEL_ON_LINK_PREFIX = "cancel-links";

/** Invocation IDs contain no space. */
export function cancelOnLinkKey(topic: string, id = ""): string {
  return `${CANCEL_ON_LINK_PREFIX}/${id} ${topic}`;
}

export function splitCancelOnLinkKey(key: string): { readonly topic: string; readonly id: string } {
  const space = key.indexOf(" ");
  return { id: key.slice(CANCEL_ON_LINK_PREFIX.length + 1, space), topic: key.slice(space + 1) };
}

export function getCancelOnLink(events: EventTables, topic: string, id: string): Readonly<CancelOnLinkRow> {
  return must(events.cancelLinks.get(cancelOnLinkKey(topic, id)), "link of a cancel list");
}

export function cancelOnListHead(events: EventTables, topic: string): Readonly<CancelOnLinkRow> | undefined {
  return events.log.cancelSweeps === undefined ? undefined : events.cancelLinks.get(cancelOnLinkKey(topic));
}

export function cancelOnTopics({ extras, target: { scope } }: Readonly<Invocation>): string[] {
  const { key = "", events = [] } = extras?.cancelKey ?? {};
  return events.map(({ name }) => topicKey({ name, key, scope }));
}

export function addToCancelOnIndex(events: EventTables, row: Readonly<Invocation>): void {
  const links = events.cancelLinks;
  if (events.log.cancelSweeps === undefined) events.editLog().cancelSweeps = 0;
  for (const topic of cancelOnTopics(row)) {
    const headKey = cancelOnLinkKey(topic);
    if (links.get(headKey) === undefined) links.insert(headKey, { previous: "", next: "" });
    const { previous } = getCancelOnLink(events, topic, "");
    links.insert(cancelOnLinkKey(topic, row.id), { previous, next: "" });
    links.edit(cancelOnLinkKey(topic, previous)).next = row.id;
    links.edit(headKey).previous = row.id;
  }
}

export function removeFromCancelOnIndex(events: EventTables, row: Readonly<Invocation>): void {
  const links = events.cancelLinks;
  for (const topic of cancelOnTopics(row)) {
    const { previous, next } = getCancelOnLink(events, topic, row.id);
    links.delete(cancelOnLinkKey(topic, row.id));
    links.edit(cancelOnLinkKey(topic, previous)).next = next;
    links.edit(cancelOnLinkKey(topic, next)).previous = previous;
    const head = links.edit(cancelOnLinkKey(topic));
    if (head.sweep?.next === row.id) head.sweep.next = next;
    if (head.next === "" && head.sweep === undefined) links.delete(cancelOnLinkKey(topic));
  }
}
