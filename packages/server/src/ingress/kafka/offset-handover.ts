/**
 * Passes the position of a deleted subscription to the next subscription with the same cluster, topic and group. The position
 * moves in the log records that delete and create the subscriptions, so it depends on neither the broker nor a clean shutdown.
 */

import type { DocumentChange, Tables } from "@holdfast/engine";

import {
  OFFSET_HANDOVER_DOCUMENTS,
  kafkaProgressDocs,
  kafkaSinkUri,
  START_OFFSETS_KEY,
  type SubscriptionStartPoint,
  type StoredSubscription,
} from "./stored-documents.ts";

/** Beyond this number, the oldest handover is removed. Committed ones are removed first, because the group has their offsets. */
export const OFFSET_HANDOVERS_MAX = 200;

/** The group is encoded, because it can contain any character. */
function nameOf({ cluster, topic }: StoredSubscription, groupId: string): string {
  return `${cluster}/${topic}/${Buffer.from(groupId).toString("base64url")}`;
}

const isCommitted = ({ final }: SubscriptionStartPoint): boolean => final?.isCommitted === true;

function newestFirst(tables: Tables) {
  return OFFSET_HANDOVER_DOCUMENTS.names(tables)
    .flatMap((name) => {
      const handover = OFFSET_HANDOVER_DOCUMENTS.tryGet(tables, name);
      return handover === undefined ? [] : [{ name, ...handover }];
    })
    .toSorted((a, b) => b.deletedAt - a.deletedAt);
}

/** Returns the group of the most recently deleted subscription with the same source and sink. */
export function previousConsumerGroup(tables: Tables, subscription: StoredSubscription): string | undefined {
  const prefix = nameOf(subscription, "");
  const previous = newestFirst(tables).find(
    ({ name, sink }) => name.startsWith(prefix) && sink === kafkaSinkUri(subscription),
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
  const inherited = name === undefined ? undefined : OFFSET_HANDOVER_DOCUMENTS.get(tables, name)?.start;
  const { since, final } = inherited ?? { since: createdAt };
  const start = kafkaProgressDocs(id).start.change(START_OFFSETS_KEY, {
    since: startsAtEnd ? since : undefined,
    final,
  });
  return name === undefined || inherited === undefined
    ? [start]
    : [start, OFFSET_HANDOVER_DOCUMENTS.change(name, undefined)];
}

/** Returns the changes that keep the start for the successor of a subscription that is being deleted. */
export function handOverOffsets(
  tables: Tables,
  subscription: StoredSubscription,
  handover: { readonly groupId: string; readonly start: SubscriptionStartPoint; readonly deletedAt: number },
): DocumentChange[] {
  const { groupId, start, deletedAt } = handover;
  const own = nameOf(subscription, groupId);
  const evicted = newestFirst(tables)
    .filter(({ name }) => name !== own)
    .toSorted((a, b) => Number(isCommitted(a.start)) - Number(isCommitted(b.start)))
    .slice(OFFSET_HANDOVERS_MAX - 1);
  return [
    OFFSET_HANDOVER_DOCUMENTS.change(own, { start, deletedAt, sink: kafkaSinkUri(subscription) }),
    ...evicted.map(({ name }) => OFFSET_HANDOVER_DOCUMENTS.change(name, undefined)),
  ];
}
