/** Carries the messages between two partitions over a peer connection, and reconnects while the sender is the leader. */

import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";

import type { Clock } from "../base/clock.ts";
import type { PartitionLinks, Progress } from "../partition/partition-links.ts";
import { RETRY_MS } from "./call-link.ts";
import type { Lead, LeaderWatch } from "./leader-watch.ts";
import { LinkSocket } from "./link-socket.ts";
import { PARTITION_HEADER, type PeerClient, type UpgradeHandler } from "./peer-link.ts";

/** The value of the `upgrade` header in the request that opens a link. */
export const MESSAGES_PROTOCOL = "holdfast-messages/1";
const FROM_HEADER = "x-holdfast-from-partition";
const CONNECT_MS = 10_000;
/** The delay doubles after each connection that was short-lived, up to this value in ms. */
const RETRY_MS_MAX = 1_000;

/** The body of a batch is the concatenation of its messages. */
type BatchHead = {
  readonly first: number;
  readonly configVersion: number;
  readonly lengths: readonly number[];
};

export type MessageRoute = {
  readonly from: number;
  readonly to: number;
  readonly links: PartitionLinks;
  readonly watch: LeaderWatch;
  readonly client: PeerClient;
  readonly clock: Clock;
};

/** Sends an outbox to the current leader of its partition until `signal` aborts. */
export async function keepSending(route: MessageRoute, signal: AbortSignal): Promise<void> {
  const { clock, watch } = route;
  for (let retryMs = RETRY_MS; !signal.aborted;) {
    const lead = await watch.next(RETRY_MS_MAX);
    if (lead === undefined) continue;
    const begun = clock.elapsed();
    await sendTo(lead, route, AbortSignal.any([signal, lead.over]));
    const isFresh = lead.over.aborted || clock.elapsed() - begun > RETRY_MS_MAX;
    retryMs = isFresh ? RETRY_MS : Math.min(2 * retryMs, RETRY_MS_MAX);
    await new Promise<void>((resolve) => void clock.after(retryMs, resolve));
  }
}

/** Resolves when the connection has failed or closed. */
function sendTo({ node }: Lead, route: MessageRoute, signal: AbortSignal): Promise<void> {
  const { from, to, links, client, clock } = route;
  const { promise, resolve } = Promise.withResolvers<void>();
  const headers = {
    connection: "upgrade",
    upgrade: MESSAGES_PROTOCOL,
    [FROM_HEADER]: from,
    [PARTITION_HEADER]: to,
  };
  const request = client.request(node, { headers, signal });
  const stopWaiting = clock.after(CONNECT_MS, () => request.destroy());
  request.on("error", () => resolve());
  request.on("response", (response) => {
    response.resume();
    resolve();
  });
  request.on("upgrade", (_response, raw, begun) => {
    stopWaiting();
    client.keep(raw);
    const close = (): void => socket.close();
    const socket = new LinkSocket<BatchHead, Progress>(raw, begun, {
      onMessage: (progress) => endpoint.receive(progress),
      onClosed: () => {
        signal.removeEventListener("abort", close);
        endpoint.closed();
        resolve();
      },
    });
    signal.addEventListener("abort", close);
    const endpoint = links.openOutgoing(to, {
      send: ({ messages, ...head }) =>
        socket.send({ ...head, lengths: messages.map(({ length }) => length) }, Buffer.concat(messages)),
      close,
    });
  });
  request.end();
  return promise.finally(stopWaiting);
}

/** The links of this process's partition, and a signal that aborts when the process stops being its leader. */
export type LeadingLinks = { readonly links: PartitionLinks; readonly over: AbortSignal };

/** Accepts message links from other partitions. `leading` returns undefined while this process is not the leader. */
export function receiveMessages(partition: number, leading: () => LeadingLinks | undefined): UpgradeHandler {
  return ({ headers }: IncomingMessage, raw: Socket, begun: Buffer) => {
    const current = leading();
    if (current === undefined || Number(headers[PARTITION_HEADER]) !== partition) {
      raw.end("HTTP/1.1 421 Misdirected Request\r\nconnection: close\r\ncontent-length: 0\r\n\r\n");
      return;
    }
    raw.write(
      `HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: ${MESSAGES_PROTOCOL}\r\n\r\n`,
    );
    const close = (): void => socket.close();
    const socket = new LinkSocket<Progress, BatchHead>(raw, begun, {
      onMessage: ({ lengths, ...head }, body) => {
        let end = 0;
        endpoint.receive({ ...head, messages: lengths.map((length) => body.subarray(end, (end += length))) });
      },
      onClosed: () => {
        current.over.removeEventListener("abort", close);
        endpoint.closed();
      },
    });
    current.over.addEventListener("abort", close);
    const endpoint = current.links.openIncoming(Number(headers[FROM_HEADER]), {
      send: (progress) => socket.send(progress),
      close,
    });
  };
}
