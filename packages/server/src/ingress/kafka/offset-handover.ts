/**
 * Passes the position of a deleted subscription to the next subscription with the same cluster, topic and group. The position
 * moves in the log records that delete and create the subscriptions, so it depends on neither the broker nor a clean shutdown.
 */

import type { DocumentChange, Tables } from "@holdfast/engine";

import {
  OFFSET_HANDOVERS,
  kafkaProgress,
  sinkUri,
  START_OFFSETS_KEY,
  type SubscriptionStart,
  type StoredSubscription,
} from "./stored-documents.ts";

/** Beyond this number, the oldest handover is removed. Committed ones are removed first, because the group has their offsets. */
export const OFFSET_HANDOVERS_MAX = 200;

/** The group is encoded, because it can contain any character. */
function nameOf({ cluster, topic }: StoredSubscription, groupId: string): string {
  return `${cluster}/${topic}/${Buffer.from(groupId).toString("base64url")}`;
}

const isCommitted = ({ final }: SubscriptionStart): boolean => final?.isCommitted === true;

function newestFirst(tables: Tables) {
  return OFFSET_HANDOVERS.names(tables)
    .flatMap((name) => {
      const handover = OFFSET_HANDOVERS.tryGet(tables, name);
      return handover === undefined ? [] : [{ name, ...handover }];
    })
    .toSorted((a, b) => b.deletedAt - a.deletedAt);
}

/** Returns the group of the most recently deleted subscription with the same source and sink. */
export function previousConsumerGroup(tables: Tables, subscription: StoredSubscription): string | undefined {
  const prefix = nameOf(subscription, "");
  const previous = newestFirst(tables).find(
    ({ name, sink }) => name.startsWith(prefix) && sink === sinkUri(subscription),
  );
  return previous && Buffer.from(previous.name.slice(prefix.length), "base64url").toString();
}

/** Returns the changes that store the start of a new subscription, and that remove the handover that it continues. */
export function takeOverOffsets(
  tables: Tables,
  id: string,
  subscription: StoredSubscription,
  startsAtEnd: boolean,
): DocumentChange[] {
  const { groupId, createdAt } = subscription;
  const name = groupId === undefined ? undefined : nameOf(subscription, groupId);
  const inherited = name === undefined ? undefined : OFFSET_HANDOVERS.get(tables, name)?.start;
  const { since, final } = inherited ?? { since: createdAt };
  const start = kafkaProgress(id).start.change(START_OFFSETS_KEY, {
    since: startsAtEnd ? since : undefined,
    final,
  });
  return name === undefined || inherited === undefined
    ? [start]
    : [start, OFFSET_HANDOVERS.change(name, undefined)];
}

/** Returns the changes that keep the start for the successor of a subscription that is being deleted. */
export function handOverOffsets(
  tables: Tables,
  subscription: StoredSubscription,
  handover: { readonly groupId: string; readonly start: SubscriptionStart; readonly deletedAt: number },
): DocumentChange[] {
  const { groupId, start, deletedAt } = handover;
  const own = nameOf(subscription, groupId);
  const evicted = newestFirst(tables)
    .filter(({ name }) => name !== own)
    .toSorted((a, b) => Number(isCommitted(a.start)) - Number(isCommitted(b.start)))
    .slice(OFFSET_HANDOVERS_MAX - 1);
  return [
    OFFSET_HANDOVERS.change(own, { start, deletedAt, sink: sinkUri(subscription) }),
    ...evicted.map(({ name }) => OFFSET_HANDOVERS.change(name, undefined)),
  ];
}
