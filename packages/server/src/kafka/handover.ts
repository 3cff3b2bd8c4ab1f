/**
 * Passes the position of a deleted subscription to the next subscription with the same cluster, topic and group. The position
 * moves in the log records that delete and create the subscriptions, so it depends on neither the broker nor a clean shutdown.
 */

import type { DocumentChange, Tables } from "@holdfast/engine";

import { HANDOVERS, progressOf, START, type Start, type StoredSubscription } from "./stored.ts";

/** When more subscriptions have been deleted without a successor, the oldest handover is removed. */
export const HANDOVERS_MAX = 200;

/** The group is encoded, because it can contain any character. */
function nameOf({ cluster, topic }: StoredSubscription, groupId: string): string {
  return `${cluster}/${topic}/${Buffer.from(groupId).toString("base64url")}`;
}

/** Returns the changes that store the start of a new subscription, and that remove the handover that it continues. */
export function takeOver(
  tables: Tables,
  id: string,
  subscription: StoredSubscription,
  startsAtEnd: boolean,
): DocumentChange[] {
  const { groupId, createdAt } = subscription;
  const name = groupId === undefined ? undefined : nameOf(subscription, groupId);
  const inherited = name === undefined ? undefined : HANDOVERS.get(tables, name)?.start;
  const { since, final } = inherited ?? { since: createdAt };
  const start = progressOf(id).start.change(START, { since: startsAtEnd ? since : undefined, final });
  return name === undefined || inherited === undefined ? [start] : [start, HANDOVERS.change(name, undefined)];
}

/** Returns the changes that keep the start for the successor of a subscription that is being deleted. */
export function handOver(
  tables: Tables,
  subscription: StoredSubscription,
  handover: { readonly groupId: string; readonly start: Start; readonly deletedAt: number },
): DocumentChange[] {
  const { groupId, start, deletedAt } = handover;
  const own = nameOf(subscription, groupId);
  const evicted = HANDOVERS.names(tables)
    .flatMap((name) => {
      const at = name === own ? undefined : HANDOVERS.tryGet(tables, name)?.deletedAt;
      return at === undefined ? [] : [{ name, at }];
    })
    .toSorted((a, b) => b.at - a.at)
    .slice(HANDOVERS_MAX - 1);
  return [
    HANDOVERS.change(own, { start, deletedAt }),
    ...evicted.map(({ name }) => HANDOVERS.change(name, undefined)),
  ];
}
