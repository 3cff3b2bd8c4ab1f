/** Divides the cancel lists of an old partition among its parts, and keeps their order. */
import { scanPrefix } from "../check/prefix-rows.ts";
import { CANCEL_LINK_CODEC } from "../codec/event-codec.ts";
import { CANCEL_LINK_PREFIX, cancelLink, cancelLinkKey, splitCancelLinkKey } from "../tables/cancel-lists.ts";
import type { EventTables } from "../tables/event-tables.ts";
import type { CheckpointWrite } from "../tables/packed-writes.ts";

export function* splitCancelLists(
  events: EventTables,
  partitionOf: (id: string) => number,
): Generator<readonly [partition: number, write: CheckpointWrite], void, void> {
  for (const [key, head] of scanPrefix(events.cancelLinks, CANCEL_LINK_PREFIX)) {
    const { topic, id: owner } = splitCancelLinkKey(key);
    // The heads sort before all other links.
    if (owner !== "") return;
    const lists = new Map<number, string[]>();
    for (let id = head.next; id !== ""; id = cancelLink(events, topic, id).next) {
      const to = partitionOf(id);
      if (!lists.has(to)) lists.set(to, [""]);
      lists.get(to)?.push(id);
    }
    for (const [to, ids] of lists)
      for (const [index, id] of ids.entries()) {
        const value = CANCEL_LINK_CODEC.encode({
          previous: ids.at(index - 1) ?? "",
          next: ids[index + 1] ?? "",
        });
        yield [to, { table: "meta", key: cancelLinkKey(topic, id), value }];
      }
  }
}
