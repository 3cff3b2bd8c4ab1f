/**
 * A single connection to the leader that multiplexes the requests of all of this server's callers. A request that is waiting
 * for its response, or for the connection, is only a table entry. It has no socket or timer of its own, and is not retried
 * automatically.
 */

import type { Socket } from "node:net";

import { HighChurnMap } from "@holdfast/protocol";

import type { Clock } from "../base/index.ts";
import type {
  MessageFromLeader,
  ForwardedResponseHead,
  LeaderForwardedRequest,
  MessageToLeader,
} from "./forwarding-link-server.ts";
import type { LeaderTerm } from "./leader-watch.ts";
import { dialPeerLink } from "./link-handshake.ts";
import { PEER_LINK_PROTOCOL, PeerLinkSocket } from "./link-socket.ts";
import { MISDIRECTED_STATUS, LEADER_RECONNECT_MS, type PeerClient } from "./peer-link.ts";

/**
 * The leader's response, or the reason why there is none:
 *
 * - "unreachable": The leader did not receive the request.
 * - "lost": The leader may have received the request.
 * - "unsupported": The leader runs an older version, which needs a separate connection for each request.
 */
export type ForwardOutcome = LeaderForwardedResponse | "unreachable" | "lost" | "unsupported";

export type LeaderForwardedResponse = { readonly answer: ForwardedResponseHead; readonly body: Uint8Array };

export type CallSentToLeader = {
  readonly request: LeaderForwardedRequest;
  readonly body: Uint8Array;
  /** The deadline for getting a connection, in `Clock.elapsed` time. */
  readonly until: number;
  /** Called exactly once, possibly synchronously. */
  readonly settle: (outcome: ForwardOutcome) => void;
};

type Connection = {
  readonly socket: PeerLinkSocket<MessageToLeader, MessageFromLeader>;
  readonly sent: HighChurnMap<number, CallSentToLeader>;
};

export class ForwardingLink {
  readonly #clock: Clock;
  readonly #client: PeerClient;
  readonly #term: LeaderTerm;
  readonly #partition: number | undefined;
  readonly #unsent = new Map<number, CallSentToLeader>();
  /**
   * All open connections. They include connections on which the leader no longer accepts new requests, but may still respond
   * to pending requests.
   */
  readonly #connections = new Set<Connection>();
  #current: Connection | undefined;
  #count = 0;
  /** Cancels the current connection attempt, or the retry delay after a failed one. Undefined at all other times. */
  #stopDialing: (() => void) | undefined;
  #isUnsupported = false;

  /** The link closes when `term.over` aborts, which happens when the leader changes. */
  constructor(clock: Clock, client: PeerClient, term: LeaderTerm, partition?: number) {
    this.#partition = partition;
    this.#clock = clock;
    this.#client = client;
    this.#term = term;
    term.over.addEventListener("abort", () => {
      this.#stopDialing?.();
      this.#releaseUnsent("unreachable");
      for (const { socket } of this.#connections) socket.close();
    });
  }

  /** Sends a call. Call the returned function when the response is no longer needed. */
  send(call: CallSentToLeader): () => void {
    const number = ++this.#count;
    if (this.#isUnsupported) call.settle("unsupported");
    else if (this.#term.over.aborted) call.settle("unreachable");
    else if (this.#current !== undefined) write(this.#current, number, call);
    else {
      this.#unsent.set(number, call);
      if (this.#stopDialing === undefined) this.#dial();
    }
    return () => {
      if (this.#unsent.delete(number)) call.settle("unreachable");
      for (const { socket, sent } of this.#connections) {
        if (sent.get(number) === undefined) continue;
        sent.delete(number);
        socket.send({ number });
        call.settle("lost");
      }
    };
  }

  #dial(): void {
    this.#stopDialing = dialPeerLink({
      client: this.#client,
      clock: this.#clock,
      node: this.#term.node,
      protocol: PEER_LINK_PROTOCOL,
      partition: this.#partition,
      onOpen: (socket, begun) => this.#connected(socket, begun),
      onFailed: (status) => {
        this.#isUnsupported = status !== undefined && status !== MISDIRECTED_STATUS;
        if (this.#isUnsupported) this.#releaseUnsent("unsupported");
        else this.#pause();
      },
    });
  }

  #pause(): void {
    this.#current = undefined;
    this.#stopDialing = this.#clock.after(LEADER_RECONNECT_MS, () => {
      this.#stopDialing = undefined;
      const now = this.#clock.elapsed();
      // The calls were queued in roughly the order of their deadlines.
      for (const [number, call] of this.#unsent) {
        if (call.until > now) break;
        this.#unsent.delete(number);
        call.settle("unreachable");
      }
      if (this.#unsent.size > 0) this.#dial();
    });
  }

  #releaseUnsent(outcome: ForwardOutcome): void {
    for (const { settle } of this.#unsent.values()) settle(outcome);
    this.#unsent.clear();
  }

  #connected(raw: Socket, begun: Buffer): void {
    const sent = new HighChurnMap<number, CallSentToLeader>();
    const socket = new PeerLinkSocket<MessageToLeader, MessageFromLeader>(raw, begun, {
      onMessage: ({ number, answer }, body) => {
        const call = sent.get(number);
        sent.delete(number);
        call?.settle(answer === undefined ? "unreachable" : { answer, body });
        if (answer === undefined && this.#current === connection) this.#pause();
      },
      onClosed: () => {
        this.#connections.delete(connection);
        if (this.#current === connection) this.#pause();
        for (const { settle } of sent.values()) settle("lost");
      },
    });
    const connection = { socket, sent };
    this.#connections.add(connection);
    this.#current = connection;
    this.#stopDialing = undefined;
    for (const [number, call] of this.#unsent) write(connection, number, call);
    this.#unsent.clear();
  }
}

function write({ socket, sent }: Connection, number: number, call: CallSentToLeader): void {
  sent.set(number, call);
  socket.send({ number, request: call.request }, call.body);
}
