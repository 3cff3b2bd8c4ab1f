/**
 * The log's thread. It takes the pending requests, writes and syncs them, and responds. Between requests, it prepares the
 * next segment and writes seals.
 *
 * After its first message, the thread never returns to its event loop. It sleeps until the mailbox wakes it.
 */

import { randomBytes } from "node:crypto";
import { parentPort, receiveMessageOnPort, type MessagePort } from "node:worker_threads";
import { crc32 } from "node:zlib";

import { NONCE_BYTES } from "./frame.ts";
import { LogWriter } from "./log-writer.ts";
import { NodeDisk } from "./node-disk.ts";
import type { LogWorkerReply, LogWorkerOptions } from "./writer-channel.ts";
import { LogWriterMailboxReceiver } from "./writer-mailbox.ts";
import {
  serializeWriterError,
  LogWriterRequestHandler,
  type LogWriterReply,
  type LogWriterRequest,
} from "./writer-request-handler.ts";

/**
 * The idle time before a seal is written, in milliseconds. It is long enough to avoid sealing between the steps of one
 * handler. It is kept short because damage to the last batch cannot be detected until the seal is written.
 */
const SEAL_AFTER_MS = 20;
/** The idle time after which the log frees disk space, in milliseconds. */
const GIVE_BACK_AFTER_MS = 60_000;

function main(port: MessagePort, options: LogWorkerOptions): void {
  const disk = new NodeDisk();
  const host = openHost(disk, options, (reply) => port.postMessage(toWorkerMessage(reply)));
  if (host !== undefined) serve(host, port, new LogWriterMailboxReceiver(options.mailbox));
  disk.close();
  port.close();
}

function serve(host: LogWriterRequestHandler, port: MessagePort, mailbox: LogWriterMailboxReceiver): void {
  const incoming = new Requests(port, mailbox);
  let hasToPrepare = false;
  let hasToSeal = true;
  let hasToGiveBack = false;
  for (;;) {
    mailbox.listen();
    const requests = incoming.takeAll();
    if (requests.length > 0) {
      host.handle(requests);
      if (requests.at(-1)?.kind === "close") return;
      hasToPrepare = true;
      hasToSeal = true;
      hasToGiveBack = true;
    } else if (hasToPrepare) {
      hasToPrepare = host.prepare();
    } else if (hasToSeal) {
      if (mailbox.wait(SEAL_AFTER_MS)) continue;
      host.seal();
      hasToSeal = false;
    } else if (!mailbox.wait(hasToGiveBack ? GIVE_BACK_AFTER_MS : Number.POSITIVE_INFINITY)) {
      host.shrink();
      hasToGiveBack = false;
    }
  }
}

/**
 * Merges the requests from the mailbox and the message port. When an append is sent as a message, the message is posted
 * before its mailbox slot is published. A message that arrives early is held here until its slot is taken. Requests other
 * than appends are returned last, because their order relative to appends does not matter.
 */
class Requests {
  readonly #port: MessagePort;
  readonly #mailbox: LogWriterMailboxReceiver;
  readonly #early: LogWriterRequest[] = [];
  #others: LogWriterRequest[] = [];

  constructor(port: MessagePort, mailbox: LogWriterMailboxReceiver) {
    this.#port = port;
    this.#mailbox = mailbox;
  }

  takeAll(): LogWriterRequest[] {
    const requests: LogWriterRequest[] = [];
    for (;;) {
      const taken = this.#mailbox.take();
      if (taken === undefined) break;
      requests.push(taken === "message" ? this.#nextAppend() : { kind: "append", group: taken });
    }
    this.#receive();
    requests.push(...this.#others);
    this.#others = [];
    return requests;
  }

  #nextAppend(): LogWriterRequest {
    if (this.#early.length === 0) this.#receive();
    const append = this.#early.shift();
    if (append === undefined) throw new Error("An append was announced but never sent");
    return append;
  }

  #receive(): void {
    for (;;) {
      const received = receiveMessageOnPort(this.#port) as { readonly message: LogWriterRequest } | undefined;
      if (received === undefined) return;
      const { message } = received;
      if (message.kind === "append") this.#early.push(message);
      else this.#others.push(message);
    }
  }
}

function toWorkerMessage(reply: LogWriterReply): LogWorkerReply {
  const isPlain = reply.kind === "appended" && reply.outcome === "ok" && reply.segments === undefined;
  return isPlain ? reply.groups : reply;
}

function openHost(
  disk: NodeDisk,
  options: LogWorkerOptions,
  reply: (message: LogWriterReply) => void,
): LogWriterRequestHandler | undefined {
  const nonce = (): Uint8Array => randomBytes(NONCE_BYTES);
  try {
    const writer = LogWriter.open({ ...options, disk, crc32, nonce });
    disk.keepOpen(options.directory);
    return new LogWriterRequestHandler(writer, reply);
  } catch (error) {
    reply({ kind: "failed", failure: serializeWriterError(error) });
    return undefined;
  }
}

const parent = parentPort;
if (parent === null) throw new Error("Cannot run the log writer: not in a worker thread");
parent.once("message", (options: LogWorkerOptions) => main(parent, options));
