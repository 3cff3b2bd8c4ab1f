/** A scripted Restate protocol endpoint. Tests control what it sends and when. */

import {
  createServer,
  type Http2Server,
  type IncomingHttpHeaders,
  type ServerHttp2Session,
  type ServerHttp2Stream,
  type Settings,
} from "node:http2";

import { decodeMessage, encodeMessage, MessageType, type ProtocolMessage } from "@holdfast/protocol";

import { listen, type Listener } from "../../../../base/http/testing/loopback.ts";
import {
  FRAME_HEADER_SIZE,
  RestateFrameReader,
  writeRestateFrame,
  type RestateFrame,
} from "../restate-frame.ts";

export const scriptedServices = [
  { name: "script", ty: "SERVICE", handlers: [{ name: "go" }, { name: "other" }] },
  { name: "thing", ty: "VIRTUAL_OBJECT", handlers: [{ name: "go" }] },
];

export const scriptedRestateManifest: Readonly<Record<string, unknown>> = {
  protocolMode: "BIDI_STREAM",
  minProtocolVersion: 5,
  maxProtocolVersion: 7,
  services: scriptedServices,
};

export const MANIFEST_V4 = "application/vnd.restate.endpointmanifest.v4+json";

/** The endpoint's side of an attempt. */
export class ScriptedAttempt {
  readonly stream: ServerHttp2Stream;
  readonly headers: IncomingHttpHeaders;
  /** All received frames, starting with Start. */
  readonly received: RestateFrame[] = [];
  receivedBytes = 0;
  /** True once the engine has ended the request. */
  hasEnded = false;
  /** The code that the stream was closed with. Undefined while it is open. */
  closedWith: number | undefined;

  constructor(stream: ServerHttp2Stream, headers: IncomingHttpHeaders) {
    this.stream = stream;
    this.headers = headers;
    const reader = new RestateFrameReader(64 * 1024 * 1024);
    stream.on("data", (chunk: Uint8Array) => {
      this.receivedBytes += chunk.length;
      reader.push(chunk, (frame) => this.received.push(frame));
    });
    stream.on("end", () => {
      this.hasEnded = true;
    });
    stream.on("error", () => {}); // A "close" event follows.
    stream.on("close", () => {
      this.closedWith = stream.rstCode;
    });
  }

  get handler(): string {
    return this.headers[":path"]?.split("/").at(-1) ?? "";
  }

  /** Sends the response headers. The default status and headers start a session. */
  answer(status = 200, headers: Readonly<Record<string, string>> = {}): void {
    this.stream.respond({
      ":status": status,
      "content-type": String(this.headers["content-type"]),
      ...headers,
    });
  }

  send(...messages: readonly ProtocolMessage[]): void {
    this.sendBytes(Buffer.concat(messages.map((message) => frameOf(message.type, encodeMessage(message)))));
  }

  sendBytes(bytes: Uint8Array): void {
    if (!this.stream.destroyed) this.stream.write(bytes);
  }

  /** Completes the invocation with a string result. Like an SDK, it ends the response only after the request has ended. */
  finish(text: string): void {
    const value = new TextEncoder().encode(JSON.stringify(text));
    this.send({ type: MessageType.Output, result: { kind: "value", value } }, { type: MessageType.End });
    if (this.hasEnded) this.stream.end();
    else this.stream.on("end", () => this.stream.end());
  }

  messages(): ProtocolMessage[] {
    return this.received.map(({ type, body }) => decodeMessage(type, body));
  }
}

export function frameOf(type: number, body: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(FRAME_HEADER_SIZE + body.length);
  writeRestateFrame(bytes, 0, type, body);
  return bytes;
}

export class ScriptedRestate {
  readonly attempts: ScriptedAttempt[] = [];
  /** The headers of each discovery request. */
  readonly discoveries: IncomingHttpHeaders[] = [];
  readonly sessions = new Set<ServerHttp2Session>();
  connections = 0;
  manifest: Readonly<Record<string, unknown>> = scriptedRestateManifest;
  /** Called when an attempt starts. */
  onAttempt: (attempt: ScriptedAttempt) => void = () => {};
  readonly #server: Http2Server;
  #listener!: Listener;

  private constructor(settings: Settings) {
    this.#server = createServer({ settings });
    this.#server.on("session", (session: ServerHttp2Session) => {
      this.connections += 1;
      this.sessions.add(session);
      session.on("close", () => this.sessions.delete(session));
      session.on("error", () => {}); // A "close" event follows.
    });
    this.#server.on("stream", (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
      if (headers[":path"] === "/discover") {
        this.discoveries.push(headers);
        stream.respond({ ":status": 200, "content-type": MANIFEST_V4, "x-restate-server": "scripted/1" });
        stream.end(JSON.stringify(this.manifest));
        return;
      }
      const attempt = new ScriptedAttempt(stream, headers);
      this.attempts.push(attempt);
      this.onAttempt(attempt);
    });
  }

  static async listen(settings: Settings = {}): Promise<ScriptedRestate> {
    const endpoint = new ScriptedRestate(settings);
    endpoint.#listener = await listen(endpoint.#server);
    return endpoint;
  }

  get url(): string {
    return this.#listener.url;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  close(): Promise<void> {
    for (const session of this.sessions) session.destroy();
    return this.#listener.close();
  }
}
