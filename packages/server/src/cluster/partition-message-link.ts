/** Carries the messages between two partitions over a peer connection, and reconnects while the sender is the leader. */

import type { Clock } from "../base/index.ts";
import type { LinkMessageBatch, PartitionLinks, PartitionLinkAck } from "../runtime/index.ts";
import type { LeaderTerm, LeaderWatch } from "./leader-watch.ts";
import { acceptPeerLink, dialPeerLink } from "./link-handshake.ts";
import { PeerLinkSocket } from "./link-socket.ts";
import { LEADER_RECONNECT_MS, type PeerClient, type PeerUpgradeHandler } from "./peer-link.ts";

/** The value of the `upgrade` header in the request that opens a link. */
export const PARTITION_UPGRADE_TOKEN = "holdfast-messages/1";
const FROM_HEADER = "x-holdfast-from-partition";
/** The delay doubles after each connection that was short-lived, up to this value in ms. */
const RETRY_MS_MAX = 1_000;

/** The body of a batch is the concatenation of its messages. */
type BatchHead = Omit<LinkMessageBatch, "messages"> & { readonly lengths: readonly number[] };

export type PartitionLinkOptions = {
  readonly from: number;
  readonly to: number;
  readonly links: PartitionLinks;
  readonly watch: LeaderWatch;
  readonly client: PeerClient;
  readonly clock: Clock;
};

/** Sends an outbox to the current leader of its partition until `signal` aborts. */
export async function runPartitionSender(route: PartitionLinkOptions, signal: AbortSignal): Promise<void> {
  const { clock, watch } = route;
  for (let retryMs = LEADER_RECONNECT_MS; !signal.aborted;) {
    const term = await watch.next(RETRY_MS_MAX);
    if (term === undefined) continue;
    const begun = clock.elapsed();
    await sendTo(term, route, AbortSignal.any([signal, term.over]));
    const isFresh = term.over.aborted || clock.elapsed() - begun > RETRY_MS_MAX;
    retryMs = isFresh ? LEADER_RECONNECT_MS : Math.min(2 * retryMs, RETRY_MS_MAX);
    await new Promise<void>((resolve) => void clock.after(retryMs, resolve));
  }
}

/** Resolves when the connection has failed or closed. */
function sendTo({ node }: LeaderTerm, route: PartitionLinkOptions, signal: AbortSignal): Promise<void> {
  const { from, to, links, client, clock } = route;
  if (signal.aborted) return Promise.resolve();
  const { promise, resolve } = Promise.withResolvers<void>();
  let socket: PeerLinkSocket<BatchHead, PartitionLinkAck> | undefined;
  const cancelDial = dialPeerLink({
    client,
    clock,
    node,
    protocol: PARTITION_UPGRADE_TOKEN,
    partition: to,
    headers: { [FROM_HEADER]: from },
    onFailed: () => resolve(),
    onOpen: (raw, begun) => {
      socket = new PeerLinkSocket(raw, begun, {
        onMessage: (progress) => endpoint.receive(progress),
        onClosed: () => {
          endpoint.closed();
          resolve();
        },
      });
      const endpoint = links.openOutgoing(to, {
        send: ({ messages, ...head }) => {
          const lengths = messages.map(({ length }) => length);
          socket?.send({ ...head, lengths }, Buffer.concat(messages));
        },
        close,
      });
    },
  });
  const close = (): void => {
    cancelDial();
    if (socket === undefined) resolve();
    else socket.close();
  };
  signal.addEventListener("abort", close);
  return promise.finally(() => signal.removeEventListener("abort", close));
}

/** The links of this process's partition, and a signal that aborts when the process stops being its leader. */
export type LeaderPartitionLinks = { readonly links: PartitionLinks; readonly over: AbortSignal };

/** Accepts message links from other partitions. `leading` returns undefined while this process is not the leader. */
export function acceptPartitionLinks(
  partition: number,
  leading: () => LeaderPartitionLinks | undefined,
): PeerUpgradeHandler {
  return (upgrade, raw, begun) => {
    const current = leading();
    const isLeading = current !== undefined;
    if (
      !acceptPeerLink(upgrade, raw, { protocol: PARTITION_UPGRADE_TOKEN, partition, isLeading }) ||
      !isLeading
    )
      return;
    const close = (): void => socket.close();
    const socket = new PeerLinkSocket<PartitionLinkAck, BatchHead>(raw, begun, {
      onMessage: ({ lengths, ...head }, body) => {
        let end = 0;
        const messages = lengths.map((length) => body.subarray(end, (end += length)));
        endpoint.receive({ ...head, messages });
      },
      onClosed: () => {
        current.over.removeEventListener("abort", close);
        endpoint.closed();
      },
    });
    current.over.addEventListener("abort", close);
    const endpoint = current.links.openIncoming(Number(upgrade.headers[FROM_HEADER]), {
      send: (progress) => socket.send(progress),
      close,
    });
  };
}
