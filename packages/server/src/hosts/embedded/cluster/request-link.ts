/** Carries client operations to the leader, in order. A link is one peer request whose two bodies have a message on each line. */

import type { IncomingMessage, OutgoingMessage } from "node:http";
import { createInterface } from "node:readline";

import type { ApplyOutcome } from "@holdfast/engine";

import {
  decodeProcedureValue,
  encodeProcedureValue,
  type LeaderTerm,
  MISDIRECTED_STATUS,
  type PeerClient,
  type PeerHandler,
} from "../../../cluster/index.ts";
import type { OperationName } from "../client-operations.ts";

/** Only the leader of this epoch accepts the link. It repeats the header in its response. */
const EPOCH_HEADER = "x-holdfast-client-epoch";
const CLIENT_HEADER = "x-holdfast-client";

export type OperationRequest = {
  /** Increases with each request of a client. */
  readonly sequence: number;
  readonly name: OperationName;
  /** Serialized at the time of the call, so that the caller may change the originals. */
  readonly args: Uint8Array;
  readonly recorded: Array<ApplyOutcome | undefined>;
};

/** `position` is the part of the log that the caller must apply before it uses the serialized `result`. */
export type OperationResponse = {
  readonly sequence: number;
  readonly position: number;
  readonly result: Uint8Array;
};

export type ClientMessage = OperationRequest | { readonly acknowledged: number };
export type LeaderMessage = OperationResponse | { readonly warning: string };
export type Send<Message> = (message: Message) => void;

export type LinkAcceptor = {
  readonly term: { readonly epoch: number; readonly signal: AbortSignal };
  accept(clientId: string, respond: Send<LeaderMessage>): Send<ClientMessage>;
};

export type LinkListener = {
  readonly clientId: string;
  readonly onOpen: (epoch: number, send: Send<ClientMessage>) => void;
  readonly onMessage: Send<LeaderMessage>;
  /** Called once, even if the link never opened. */
  readonly onClose: () => void;
};

/** The prefix of the document keys that mark a client's records. The documents are deletions, so they store nothing. */
export function requestMarkerPrefix(clientId: string): string {
  return `client-requests/${clientId}/`;
}

export function openRequestLink(
  client: PeerClient,
  { node, epoch, over }: LeaderTerm,
  listener: LinkListener,
): void {
  const headers = { [EPOCH_HEADER]: epoch, [CLIENT_HEADER]: listener.clientId };
  const request = client.request(node, { method: "POST", headers, signal: AbortSignal.any([over]) });
  request.on("error", () => request.destroy()).on("close", listener.onClose);
  request.on("response", (response) => {
    if (response.headers[EPOCH_HEADER] === undefined) request.destroy();
    else {
      readMessages(response, listener.onMessage);
      response.on("end", () => request.destroy());
      listener.onOpen(epoch, messageWriter(request));
    }
  });
  request.setNoDelay(true);
  request.flushHeaders();
}

export function acceptRequestLinks(acceptor: LinkAcceptor | undefined): PeerHandler {
  return (req, res) => {
    if (acceptor === undefined || req.headers[EPOCH_HEADER] !== String(acceptor.term.epoch)) {
      res.writeHead(MISDIRECTED_STATUS).end();
      return;
    }
    const { epoch, signal } = acceptor.term;
    const end = (): void => void res.end();
    signal.addEventListener("abort", end);
    res.on("close", () => signal.removeEventListener("abort", end));
    res.writeHead(200, { [EPOCH_HEADER]: epoch }).flushHeaders();
    readMessages(req, acceptor.accept(String(req.headers[CLIENT_HEADER]), messageWriter(res)));
  };
}

function messageWriter(output: OutgoingMessage): Send<unknown> {
  return (message) => {
    if (!output.writableEnded)
      output.write(`${Buffer.from(encodeProcedureValue(message)).toString("base64")}\n`);
  };
}

function readMessages<Message>(input: IncomingMessage, receive: Send<Message>): void {
  createInterface({ input })
    .on("error", () => input.destroy())
    .on("line", (line) => {
      let message: Message;
      try {
        message = decodeProcedureValue(Buffer.from(line, "base64")) as Message;
      } catch {
        input.destroy();
        return;
      }
      receive(message);
    });
}
