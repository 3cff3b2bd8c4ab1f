/** A minimal implementation of the engine side of the native protocol, for tests. */
import { once } from "node:events";
import { request, type ClientRequest, type IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";

import {
  decodeMessage,
  encodeValue,
  FrameDecoder,
  FrameType,
  FrameWriter,
  INSTANCE_ID_HEADER,
  MessageType,
  NATIVE_TRANSPORT_PATH,
  NATIVE_UPGRADE_TOKEN,
  LEADER_TERM_HEADER,
  type TransportFrame,
  type ProtocolMessage,
} from "@holdfast/protocol";
import { until } from "@holdfast/testkit";

import { startMessage } from "./messages.ts";

export class NativeClient {
  readonly frames: TransportFrame[] = [];
  readonly socket: Duplex;
  readonly writer = new FrameWriter();
  readonly #decoder = new FrameDecoder();
  /** The instance id that the process reported. */
  readonly instance: unknown;
  isClosed = false;

  constructor(socket: Duplex, instance: unknown) {
    this.socket = socket;
    this.instance = instance;
    socket.on("data", (chunk: Uint8Array) => {
      for (const frame of this.#decoder.push(chunk)) this.frames.push({ ...frame, body: frame.body.slice() });
    });
    socket.on("close", () => {
      this.isClosed = true;
    });
    socket.on("error", () => {}); // No handling is needed, because a "close" event follows.
  }

  /**
   * Connects to an endpoint. If `engine` is given, it is sent as the engine's instance id, and the endpoint responds with
   * its own instance id.
   */
  static async dial(url: string, engine?: string, term?: string): Promise<NativeClient> {
    const asking = {
      ...(engine === undefined ? {} : { [INSTANCE_ID_HEADER]: engine }),
      ...(term === undefined ? {} : { [LEADER_TERM_HEADER]: term }),
    };
    const upgrade = upgradeRequest(url, NATIVE_UPGRADE_TOKEN, NATIVE_TRANSPORT_PATH, asking);
    const [answer, socket, head] = (await once(upgrade, "upgrade")) as [IncomingMessage, Duplex, Uint8Array];
    const client = new NativeClient(socket, answer.headers[INSTANCE_ID_HEADER]);
    if (head.length > 0) socket.unshift(head);
    return client;
  }

  send(session: number, ...messages: readonly ProtocolMessage[]): void {
    for (const message of messages) this.writer.appendMessage(session, message);
    this.flush();
  }

  flush(): void {
    this.socket.write(this.writer.take());
  }

  /** Resolves when the endpoint has responded to a ping, which shows that it has read all earlier frames. */
  async ping(): Promise<void> {
    const pongs = (): number => this.frames.filter(({ type }) => type === FrameType.Pong).length;
    const before = pongs();
    this.writer.appendPing();
    this.flush();
    await until(() => pongs() > before);
  }

  /** Opens a session for a first attempt. */
  open(
    session: number,
    {
      input,
      ...target
    }: {
      readonly service: string;
      readonly handler: string;
      readonly input: unknown;
      readonly invocationId?: string;
    },
  ): void {
    this.send(session, startMessage(target), {
      type: MessageType.Input,
      headers: [],
      value: encodeValue(input),
    });
  }

  /** Returns the messages received so far for a session. */
  messages(session: number): readonly ProtocolMessage[] {
    return this.frames
      .filter((frame) => frame.session === session && frame.type < 0xfc00)
      .map((frame) => decodeMessage(frame.type, frame.body));
  }

  frame(type: number): TransportFrame | undefined {
    return this.frames.find((frame) => frame.type === type);
  }
}

export function upgradeRequest(
  url: string,
  protocol: string,
  path = NATIVE_TRANSPORT_PATH,
  more: Readonly<Record<string, string>> = {},
): ClientRequest {
  const { hostname, port, pathname } = new URL(url);
  const headers = { connection: "Upgrade", upgrade: protocol, ...more };
  const upgrade = request({
    hostname,
    port,
    path: pathname.replace(/\/$/, "") + path,
    headers,
    agent: false,
  });
  upgrade.end();
  return upgrade;
}
