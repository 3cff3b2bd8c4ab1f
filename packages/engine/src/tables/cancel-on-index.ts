/**
 * Lists the in-flight invocations that the events of each topic can cancel, oldest first. The lists are doubly linked, so a
 * change takes constant time and completed invocations leave no gaps. The link with the ID "" is the head of its list.
 */
import { must } from "../assert.ts";
import type { CancelLinkRow } from "../event-rows.ts";
import type { Invocation } from "../rows.ts";
import { topicKey, type EventTables } from "./event-tables.ts";

export const CANCEL_LINK_PREFIX = "cancel-links";

/** Invocation IDs contain no space. */
export function cancelLinkKey(topic: string, id = ""): string {
  return `${CANCEL_LINK_PREFIX}/${id} ${topic}`;
}

export function splitCancelLinkKey(key: string): { readonly topic: string; readonly id: string } {
  const space = key.indexOf(" ");
  return { id: key.slice(CANCEL_LINK_PREFIX.length + 1, space), topic: key.slice(space + 1) };
}

export function cancelLink(events: EventTables, topic: string, id: string): Readonly<CancelLinkRow> {
  return must(events.cancelLinks.get(cancelLinkKey(topic, id)), "link of a cancel list");
}

export function findCancelList(events: EventTables, topic: string): Readonly<CancelLinkRow> | undefined {
  return events.log.cancelSweeps === undefined ? undefined : events.cancelLinks.get(cancelLinkKey(topic));
}

export function cancelOnTopics({ extras, target: { scope } }: Readonly<Invocation>): string[] {
  const { key = "", events = [] } = extras?.cancelKey ?? {};
  return events.map(({ name }) => topicKey({ name, key, scope }));
}

export function joinCancelLists(events: EventTables, row: Readonly<Invocation>): void {
  const links = events.cancelLinks;
  if (events.log.cancelSweeps === undefined) events.editLog().cancelSweeps = 0;
  for (const topic of cancelOnTopics(row)) {
    const headKey = cancelLinkKey(topic);
    if (links.get(headKey) === undefined) links.insert(headKey, { previous: "", next: "" });
    const { previous } = cancelLink(events, topic, "");
    links.insert(cancelLinkKey(topic, row.id), { previous, next: "" });
    links.edit(cancelLinkKey(topic, previous)).next = row.id;
    links.edit(headKey).previous = row.id;
  }
}

export function leaveCancelLists(events: EventTables, row: Readonly<Invocation>): void {
  const links = events.cancelLinks;
  for (const topic of cancelOnTopics(row)) {
    const { previous, next } = cancelLink(events, topic, row.id);
    links.delete(cancelLinkKey(topic, row.id));
    links.edit(cancelLinkKey(topic, previous)).next = next;
    links.edit(cancelLinkKey(topic, next)).previous = previous;
    const head = links.edit(cancelLinkKey(topic));
    if (head.sweep?.next === row.id) head.sweep.next = next;
    if (head.next === "" && head.sweep === undefined) links.delete(cancelLinkKey(topic));
  }
}
