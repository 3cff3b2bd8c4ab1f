/** A session over a fake exchange, which the test controls. */

import assert from "node:assert/strict";

import type { JournalEntry } from "@holdfast/engine";
import {
  encodeMessage,
  MessageType,
  type ProtocolMessage,
  type SdkMessage,
  type StartMessage,
} from "@holdfast/protocol";

import { START } from "../../testing/scripted-endpoint.ts";
import type { SessionListener } from "../../transport.ts";
import type {
  EndpointStream,
  HttpExchangeEvents,
  HttpExchangeHead,
  HttpTransport,
} from "../http-exchange.ts";
import { restateProtocolMediaType } from "../protocol-versions.ts";
import { RestateFrameReader, type RestateFrame } from "../restate-frame.ts";
import { RestateSession } from "../restate-session.ts";
import { ManualClock } from "./manual-clock.ts";
import { frameOf } from "./scripted-restate.ts";

const REQUEST: HttpExchangeHead = { method: "POST", path: "/invoke/a/b", headers: {} };

/** An exchange that the test controls. */
export class FakeExchange implements EndpointStream {
  readonly log: string[] = [];
  readonly frames: RestateFrame[] = [];
  /** The number of chunks after which `write` returns false. */
  chunksMax = Number.POSITIVE_INFINITY;
  listener!: HttpExchangeEvents;
  readonly #reader = new RestateFrameReader(64 * 1024 * 1024);

  write(bytes: Uint8Array): boolean {
    this.log.push("write");
    this.#reader.push(bytes, (frame) => this.frames.push(frame));
    this.chunksMax -= 1;
    return this.chunksMax > 0;
  }

  end(): void {
    this.log.push("end");
  }

  pause(): void {
    this.log.push("pause");
  }

  resume(): void {
    this.log.push("resume");
  }

  cancel(): void {
    this.log.push("cancel");
  }

  /** A transport that always returns this exchange. */
  get transport(): HttpTransport {
    const open = (_request: HttpExchangeHead, listener: HttpExchangeEvents): EndpointStream =>
      Object.assign(this, { listener });
    return { isReachable: true, close: () => {}, open };
  }

  types(): number[] {
    return this.frames.map(({ type }) => type);
  }
}

export const entry = (message: ProtocolMessage): JournalEntry => ({
  type: message.type,
  body: encodeMessage(message),
  at: 0,
  attempt: 1,
  deployment: "",
  cause: "",
});
export const input: JournalEntry = entry({ type: MessageType.Input, headers: [], value: new Uint8Array(0) });
export const signal = (signalName: string): JournalEntry =>
  entry({ type: MessageType.Signal, signalName, result: { kind: "void" } });
export const slept = (completionId: number): JournalEntry =>
  entry({ type: MessageType.SleepCompletion, completionId, result: { kind: "void" } });

export class RecordingListener implements SessionListener {
  readonly messages: SdkMessage[] = [];
  readonly bodies: Uint8Array[] = [];
  /** The flow-control size of each message. */
  readonly bytes: number[] = [];
  lost: string | undefined;

  onMessage(message: SdkMessage, body: Uint8Array, bytes: number = body.length): void {
    this.messages.push(message);
    this.bodies.push(body);
    this.bytes.push(bytes);
  }

  onLost(code: string, reason: string): void {
    assert.equal(this.lost, undefined, "it is lost once");
    this.lost = `${code}: ${reason}`;
  }
}

export type SessionOptions = {
  readonly isRequestResponse?: boolean;
  /** The protocol version. */
  readonly version?: number;
  readonly start?: Partial<StartMessage>;
};

export function open(journal: readonly JournalEntry[] = [input], options: SessionOptions = {}) {
  const { isRequestResponse = false, version = 6 } = options;
  const contentType = restateProtocolMediaType(version);
  const clock = new ManualClock();
  const exchange = new FakeExchange();
  const heard = new RecordingListener();
  const session = new RestateSession(
    {
      clock,
      transport: exchange.transport,
      request: REQUEST,
      contentType,
      protocolVersion: version,
      isRequestResponse,
      messageBytesMax: 64 * 1024 * 1024,
    },
    { ...START, ...options.start, knownEntries: journal.length },
    journal,
    heard,
  );
  const say = (...messages: readonly ProtocolMessage[]): void => {
    for (const message of messages) exchange.listener.onData(frameOf(message.type, encodeMessage(message)));
  };
  const begin = (): void => {
    exchange.listener.onWritable();
    exchange.listener.onHead(200, { "content-type": contentType });
  };
  return { clock, exchange, heard, session, say, begin };
}
