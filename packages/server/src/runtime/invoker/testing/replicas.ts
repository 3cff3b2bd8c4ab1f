/** Simulates a load balancer and the processes behind it, with virtual time and no network. */

import { EventEmitter } from "node:events";

import {
  decodeMessage,
  FrameDecoder,
  FrameType,
  FrameWriter,
  MessageType,
  type ProtocolMessage,
  type StartMessage,
} from "@holdfast/protocol";

import type { ByteSocket } from "../../../base/byte-socket.ts";
import { VirtualClock } from "../../../base/virtual-clock.ts";
import type { DialListener } from "../native-dial.ts";
import { NativeTransport, type NativeTransportOptions } from "../native-transport.ts";
import type { SdkSession } from "../transport.ts";
import { START } from "./scripted-endpoint.ts";

class FakeSocket extends EventEmitter {
  readonly #replica: Replica;
  readonly #decoder = new FrameDecoder();
  /** Session numbers by invocation id. */
  readonly sessions = new Map<string, number>();
  destroyed = false;

  constructor(replica: Replica) {
    super();
    this.#replica = replica;
    replica.sockets.add(this);
  }

  write(bytes: Uint8Array): boolean {
    for (const { type, session, body } of this.#decoder.push(bytes)) {
      if (type === FrameType.Ping) this.say((writer) => writer.appendPong(body));
      if (type !== MessageType.Start) continue;
      const { invocationId } = decodeMessage(type, body) as StartMessage;
      this.sessions.set(invocationId, session);
      this.#replica.served.push(invocationId);
    }
    return true;
  }

  say(write: (writer: FrameWriter) => void): void {
    const writer = new FrameWriter();
    write(writer);
    this.emit("data", writer.take());
  }

  setNoDelay(): void {}

  destroySoon(): void {
    this.destroy();
  }

  destroy(): void {
    if (this.destroyed) return;
    this.destroyed = true;
    this.#replica.sockets.delete(this);
    queueMicrotask(() => this.emit("close"));
  }
}

export class Replica {
  /** The id that the replica sends to the engine, or undefined if its SDK sends none. */
  readonly name: string | undefined;
  readonly sockets = new Set<FakeSocket>();
  /** The invocations whose attempts the replica received, in order. */
  readonly served: string[] = [];
  /** The invocations whose steps the replica is executing, or undefined if it does not report them. */
  atWork: readonly string[] | undefined = [];
  /** False for the SDKs of release 0.6.0 and earlier. */
  keepsResults = true;

  constructor(name?: string) {
    this.name = name;
  }

  /** Sends messages in the session of an invocation. */
  answer(invocationId: string, ...messages: readonly ProtocolMessage[]): void {
    this.#write(invocationId, (writer, session) => {
      for (const message of messages) writer.appendMessage(session, message);
    });
  }

  end(invocationId: string): void {
    this.answer(invocationId, { type: MessageType.End });
  }

  giveUp(invocationId: string): void {
    this.#write(invocationId, (writer, session) => writer.appendCloseSession(session, "given up"));
  }

  #write(invocationId: string, write: (writer: FrameWriter, session: number) => void): void {
    for (const socket of this.sockets) {
      const session = socket.sessions.get(invocationId);
      if (session !== undefined) socket.say((writer) => write(writer, session));
    }
  }

  say(write: (writer: FrameWriter) => void): void {
    for (const socket of this.sockets) socket.say(write);
  }

  /** Drops all of the replica's connections. */
  cut(): void {
    for (const socket of this.sockets) socket.destroy();
  }
}

/** The result of a connection attempt. */
export type DialOutcome = Replica | "refused" | "hangs";

export class ReplicaWorld {
  readonly clock = new VirtualClock(0);
  readonly wire: NativeTransport;
  /** Picks the result of a connection attempt, as a load balancer would. `dial` is the number of earlier attempts. */
  choose: (dial: number) => DialOutcome;
  dials = 0;
  /** The time that a connection attempt takes, in ms. */
  dialMs = 0;
  /** The number of connection attempts that have been neither answered nor cancelled. */
  hanging = 0;
  /**
   * The sessions that the transport reported as lost, by invocation id. The value is true if the session had reached a
   * process.
   */
  readonly lost = new Map<string, boolean>();

  constructor(
    choose: (dial: number) => DialOutcome,
    options: Pick<NativeTransportOptions, "sessionNumberMax" | "expected"> = {},
  ) {
    this.choose = choose;
    this.wire = new NativeTransport({
      clock: this.clock,
      url: "http://replicas",
      headers: {},
      messageBytesMax: 100_000,
      dial: (_target, listener) => this.dial(listener),
      ...options,
    });
  }

  dial(listener: DialListener): () => void {
    const way = this.choose(this.dials);
    this.dials += 1;
    if (way === "hangs") {
      this.hanging += 1;
      return () => {
        this.hanging -= 1;
      };
    }
    const respond = (): void => {
      if (way === "refused") listener.failed("refused");
      else this.#response(way, listener);
    };
    if (this.dialMs > 0) return this.clock.after(this.dialMs, respond);
    queueMicrotask(respond);
    return () => {};
  }

  #response(replica: Replica, listener: DialListener): void {
    const socket = new FakeSocket(replica);
    const head = new Uint8Array(0);
    listener.opened(socket as unknown as ByteSocket, { head, instance: replica.name });
    const { atWork } = replica;
    if (replica.name !== undefined && atWork !== undefined)
      socket.say((writer) => writer.appendAtWork(atWork, { keepsResults: replica.keepsResults }));
  }

  open(invocationId: string, attempt = 1): SdkSession {
    return this.wire.open({ ...START, invocationId, attempt }, [], {
      onMessage: () => {},
      onLost: (_code, _reason, reached) => this.lost.set(invocationId, reached),
    });
  }

  /** Runs all pending work without advancing the clock. */
  async settle(): Promise<void> {
    await new Promise(setImmediate);
  }

  async pass(ms: number): Promise<void> {
    const until = this.clock.now() + ms;
    await this.settle();
    while (this.clock.step(until)) await this.settle();
  }
}

/** Returns a test invocation id for a number. */
export function idOf(invocation: number): string {
  return `inv_1${String(invocation).padStart(33, "0")}`;
}

export function roundRobin(replicas: readonly Replica[]): (dial: number) => DialOutcome {
  return (dial) => replicas[dial % replicas.length] ?? "refused";
}
