/** Sends OTLP over gRPC. Implements only unary calls: each batch is one request on a shared HTTP/2 connection. */

import { connect, type ClientHttp2Session, type IncomingHttpHeaders } from "node:http2";

import { toHttp2Headers } from "../../base/index.ts";
import type { SpanSender } from "./span-exporter.ts";

const PATH = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";
/** The size of a message prefix: one byte for the compression flag and four for the length. */
const PREFIX_BYTES = 5;
const OK = "0";

export class OtlpGrpcSender implements SpanSender {
  readonly #origin: URL;
  readonly #headers: Readonly<Record<string, string>>;
  #session: ClientHttp2Session | undefined;

  constructor(origin: URL, headers: Readonly<Record<string, string>>) {
    this.#origin = origin;
    this.#headers = headers;
  }

  async send(message: Uint8Array, signal: AbortSignal): Promise<void> {
    const session = this.#connected();
    try {
      await this.#call(session, message, signal);
    } catch (error) {
      // Close the connection after any error. The connection might be dead, so the next batch opens a new one.
      session.destroy();
      throw error;
    }
  }

  #connected(): ClientHttp2Session {
    if (this.#session !== undefined && !this.#session.closed && !this.#session.destroyed)
      return this.#session;
    const session = connect(this.#origin);
    // Ignore session errors, because each request reports the error itself.
    session.on("error", () => {});
    this.#session = session;
    return session;
  }

  #call(session: ClientHttp2Session, message: Uint8Array, signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const request = session.request(
        {
          ...toHttp2Headers(this.#headers),
          ":method": "POST",
          ":path": PATH,
          "content-type": "application/grpc",
          te: "trailers",
        },
        { signal },
      );
      let response: IncomingHttpHeaders = {};
      const readHeaders = (headers: IncomingHttpHeaders): void => {
        response = { ...response, ...headers };
      };
      // A call that fails immediately has its status in the headers and sends no trailers.
      request.on("response", readHeaders);
      request.on("trailers", readHeaders);
      request.on("error", reject);
      request.on("close", () => {
        if (response["grpc-status"] === OK) resolve();
        else reject(new Error(`${this.#origin.host} ${rejectionReason(response)}`));
      });
      request.resume();
      request.end(framed(message));
    });
  }

  close(): void {
    this.#session?.destroy();
  }
}

function framed(message: Uint8Array): Uint8Array {
  const frame = new Uint8Array(PREFIX_BYTES + message.length);
  new DataView(frame.buffer).setUint32(1, message.length);
  frame.set(message, PREFIX_BYTES);
  return frame;
}

function rejectionReason(response: IncomingHttpHeaders): string {
  const status = response["grpc-status"];
  if (status !== undefined) return `returned gRPC status ${String(status)}`;
  return response[":status"] === undefined
    ? "did not respond"
    : `returned HTTP status ${response[":status"]} instead of a gRPC response`;
}
