/** The leader's end of the connection over which another server forwards its callers' requests. `ForwardingLink` is the other end. */

import type { IncomingHttpHeaders } from "node:http";

import { HighChurnMap } from "@holdfast/protocol";

import {
  type BufferedResponse,
  type PeerForwardingInfo,
  type HttpHandler,
  sendError,
} from "../base/index.ts";
import { acceptPeerLink } from "./link-handshake.ts";
import { PEER_LINK_PROTOCOL, PeerLinkSocket } from "./link-socket.ts";
import type { PeerUpgradeHandler } from "./peer-link.ts";

export type LeaderForwardedRequest = {
  readonly method: string;
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  readonly forwarded: PeerForwardingInfo;
};

export type ForwardedResponseHead = {
  readonly status: number;
  /** Alternating names and values. */
  readonly headers: string[];
  /** The error code, if the server rejected the request. */
  readonly refusal?: string | undefined;
};

/** A message without `request` means that the caller of request `number` has disconnected. */
export type MessageToLeader = { readonly number: number; readonly request?: LeaderForwardedRequest };
/** A message without `response` means that the server is not the leader and has not processed the request. */
export type MessageFromLeader = { readonly number: number; readonly answer?: ForwardedResponseHead };

/** Accepts call links from other servers. `ingress` returns undefined while this server is not the leader. */
export function acceptForwardingLinks(
  ingress: () => HttpHandler | undefined,
  onInternalError: (error: unknown) => void,
  partition?: number,
): PeerUpgradeHandler {
  return (upgrade, socket, head) => {
    const isLeading = ingress() !== undefined;
    if (!acceptPeerLink(upgrade, socket, { protocol: PEER_LINK_PROTOCOL, partition, isLeading })) return;
    const open = new HighChurnMap<number, LinkedResponse>();
    const take = (number: number, request: LeaderForwardedRequest, body: Uint8Array): void => {
      const handler = ingress();
      if (handler === undefined) {
        link.send({ number });
        return;
      }
      const res = new LinkedResponse((response, bytes) => {
        open.delete(number);
        link.send({ number, answer: response }, bytes);
      });
      open.set(number, res);
      const { method, url, headers, forwarded } = request;
      const headerCount = Object.keys(headers).length;
      try {
        handler({ method, url, httpVersion: "1.1", headers, headerCount, socket, body, forwarded }, res);
      } catch (error) {
        sendError(res, error, "ingress", onInternalError);
      }
    };
    const link = new PeerLinkSocket<MessageFromLeader, MessageToLeader>(socket, head, {
      onMessage: ({ number, request }, body) => {
        if (request !== undefined) take(number, request, body);
        else {
          open.get(number)?.closed();
          open.delete(number);
        }
      },
      onClosed: () => {
        for (const res of open.values()) res.closed();
      },
    });
  };
}

class LinkedResponse implements BufferedResponse {
  shouldKeepAlive = true;
  refusal?: string;
  statusCode = 200;
  headersSent = false;
  destroyed = false;
  readonly #send: (response: ForwardedResponseHead, body: Uint8Array) => void;
  readonly #headers: string[] = [];
  #onClose: (() => void) | undefined;

  constructor(send: (response: ForwardedResponseHead, body: Uint8Array) => void) {
    this.#send = send;
  }

  setHeader(name: string, value: string): void {
    this.#headers.push(name, value);
  }

  writeHead(status: number, headers: readonly string[]): void {
    this.statusCode = status;
    this.#headers.push(...headers);
  }

  on(_event: "close", listener: () => void): void {
    this.#onClose = listener;
  }

  closed(): void {
    this.destroyed = true;
    this.#onClose?.();
  }

  end(body: string | Uint8Array = ""): void {
    if (this.headersSent || this.destroyed) return;
    this.headersSent = true;
    const response = { status: this.statusCode, headers: this.#headers, refusal: this.refusal };
    this.#send(response, typeof body === "string" ? Buffer.from(body) : body);
    this.#onClose?.();
  }
}
