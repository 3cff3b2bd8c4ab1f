/** A scripted native transport endpoint. Tests control what it sends and when. */

import { createServer } from "node:http";
import type { Socket } from "node:net";

import {
  decodeMessage,
  FrameDecoder,
  FrameType,
  FrameWriter,
  MANIFEST_MEDIA_TYPE,
  MessageType,
  NATIVE_UPGRADE_TOKEN,
  type EndpointManifest,
  type TransportFrame,
  type HandlerRef,
  type ProtocolMessage,
  type StartMessage,
} from "@holdfast/protocol";

import { listen, type Listener } from "../../../base/http/testing/loopback.ts";

export const scriptedManifest: EndpointManifest = {
  wires: ["native"],
  sdk: "scripted/1",
  runtime: "scripted/1",
  services: [
    {
      name: "script",
      kind: "service",
      handlers: [
        { name: "go", kind: "plain" },
        { name: "other", kind: "plain" },
      ],
    },
  ],
};

/** The handlers of every scripted endpoint. */
export const script = {
  go: { service: "script", handler: "go", kind: "plain" } as HandlerRef<[input?: undefined], string>,
  other: { service: "script", handler: "other", kind: "plain" } as HandlerRef<[input?: undefined], string>,
};

/** The Start message of a first attempt of `script.go`. */
export const START: StartMessage = {
  type: MessageType.Start,
  invocationId: "inv_1foAirY4KKzi4tTP0Tg6aeuiRBSQFCQt9k",
  knownEntries: 1,
  state: [],
  partialState: true,
  key: "",
  retryCount: 0,
  sinceLastEntryMs: 0,
  randomSeed: 1n,
  service: "script",
  handler: "go",
  attempt: 1,
  stepFailures: [],
  recordedOn: "",
  deployment: "dp_1",
};

/** The endpoint's side of a session. */
export class ScriptedSession {
  readonly number: number;
  readonly start: StartMessage;
  /** All frames after Start. */
  readonly received: TransportFrame[] = [];
  receivedBytes = 0;
  isClosed = false;
  readonly connection: ScriptedConnection;

  constructor(connection: ScriptedConnection, number: number, start: StartMessage) {
    this.connection = connection;
    this.number = number;
    this.start = start;
  }

  send(...messages: readonly ProtocolMessage[]): void {
    for (const message of messages) this.connection.writer.appendMessage(this.number, message);
    this.connection.flush();
  }

  /** Sends a frame with an arbitrary type and body. */
  sendRaw(type: number, body: Uint8Array): void {
    this.connection.writer.append(type, this.number, body);
    this.connection.flush();
  }

  /** Completes the invocation with a string result. */
  finish(text: string): void {
    const value = new TextEncoder().encode(JSON.stringify(text));
    this.send({ type: MessageType.Output, result: { kind: "value", value } }, { type: MessageType.End });
  }

  /** Returns the decoded messages that followed Start. */
  messages(): ProtocolMessage[] {
    return this.received
      .filter(({ type }) => type < FrameType.Ping)
      .map(({ type, body }) => decodeMessage(type, body));
  }
}

export class ScriptedConnection {
  readonly socket: Socket;
  readonly writer = new FrameWriter();
  readonly sessions = new Map<number, ScriptedSession>();
  readonly #endpoint: ScriptedEndpoint;
  readonly #decoder = new FrameDecoder();
  isClosed = false;

  constructor(endpoint: ScriptedEndpoint, socket: Socket) {
    this.#endpoint = endpoint;
    this.socket = socket;
    socket.setNoDelay(true);

    socket.on("end", () => socket.destroy());
    socket.on("close", () => {
      this.isClosed = true;
    });
    socket.on("data", (chunk: Uint8Array) => this.receive(chunk));
  }

  receive(chunk: Uint8Array): void {
    for (const frame of this.#decoder.push(chunk)) this.#take({ ...frame, body: frame.body.slice() });
  }

  #take(frame: TransportFrame): void {
    if (frame.session === 0) {
      if (frame.type === FrameType.Ping) {
        this.writer.appendPong(frame.body);
        this.flush();
      }
      return;
    }
    if (frame.type === MessageType.Start) {
      const start = decodeMessage(frame.type, frame.body) as StartMessage;
      const session = new ScriptedSession(this, frame.session, start);
      this.sessions.set(frame.session, session);
      this.#endpoint.sessions.push(session);
      return;
    }
    const session = this.sessions.get(frame.session);
    if (session === undefined) return;
    session.received.push(frame);
    session.receivedBytes += frame.body.length;
    if (frame.type === FrameType.CloseSession) session.isClosed = true;
    if (session.messages().length === session.start.knownEntries) this.#endpoint.onJournal(session);
  }

  flush(): void {
    if (this.writer.length > 0 && !this.isClosed) this.socket.write(this.writer.take());
  }
}

export class ScriptedEndpoint {
  readonly connections: ScriptedConnection[] = [];
  readonly sessions: ScriptedSession[] = [];
  /** Called when a session has received its whole journal. */
  onJournal: (session: ScriptedSession) => void = () => {};
  #listener!: Listener;

  static async listen(): Promise<ScriptedEndpoint> {
    const endpoint = new ScriptedEndpoint();
    const server = createServer((request, response) => {
      const isDiscovery = request.url === "/discover";
      response.writeHead(isDiscovery ? 200 : 404, { "content-type": MANIFEST_MEDIA_TYPE });
      response.end(isDiscovery ? JSON.stringify(scriptedManifest) : "");
    });
    server.on("upgrade", (_request, socket, head) => {
      socket.write(
        `HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ${NATIVE_UPGRADE_TOKEN}\r\n\r\n`,
      );
      const connection = new ScriptedConnection(endpoint, socket as Socket);
      endpoint.connections.push(connection);
      if (head.length > 0) connection.receive(head);
    });
    endpoint.#listener = await listen(server);
    return endpoint;
  }

  get url(): string {
    return this.#listener.url;
  }

  close(): Promise<void> {
    return this.#listener.close();
  }
}

export const run = (completionId: number, name = "step"): ProtocolMessage => ({
  type: MessageType.Run,
  completionId,
  name,
});
export const proposal = (completionId: number, text = "result"): ProtocolMessage => ({
  type: MessageType.ProposeRunCompletion,
  completionId,
  result: { kind: "value", value: new TextEncoder().encode(JSON.stringify(text)) },
});
