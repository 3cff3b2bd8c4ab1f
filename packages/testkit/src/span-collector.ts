// A trace collector for tests. It decodes a server's OTLP exports with a third-party decoder, using an independent copy of
// the published message definitions.

import { once } from "node:events";
import { createServer as createHttpServer, type IncomingHttpHeaders, type Server } from "node:http";
import {
  createServer as createHttp2Server,
  type Http2Server,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from "node:http2";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";

import protobuf from "protobufjs";

const DEFINITIONS = `
syntax = "proto3";
message ExportTraceServiceRequest { repeated ResourceSpans resource_spans = 1; }
message ResourceSpans { Resource resource = 1; repeated ScopeSpans scope_spans = 2; string schema_url = 3; }
message Resource { repeated KeyValue attributes = 1; uint32 dropped_attributes_count = 2; }
message ScopeSpans { InstrumentationScope scope = 1; repeated Span spans = 2; string schema_url = 3; }
message InstrumentationScope { string name = 1; string version = 2; }
message Span {
  bytes trace_id = 1;
  bytes span_id = 2;
  string trace_state = 3;
  bytes parent_span_id = 4;
  string name = 5;
  int32 kind = 6;
  fixed64 start_time_unix_nano = 7;
  fixed64 end_time_unix_nano = 8;
  repeated KeyValue attributes = 9;
  Status status = 15;
}
message Status { string message = 2; int32 code = 3; }
message KeyValue { string key = 1; AnyValue value = 2; }
message AnyValue { oneof value { string string_value = 1; bool bool_value = 2; int64 int_value = 3; double double_value = 4; } }
`;
const ExportRequest = protobuf.parse(DEFINITIONS).root.lookupType("ExportTraceServiceRequest");
const GRPC_PATH = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";
const GRPC_PREFIX_BYTES = 5;
const GRPC_UNAVAILABLE = "14";

interface Attribute {
  readonly key: string;
  readonly value: { readonly stringValue?: string; readonly intValue?: string };
}

interface DecodedSpan {
  readonly traceId: string;
  readonly spanId: string;
  readonly parentSpanId: string;
  readonly traceState: string;
  readonly name: string;
  readonly kind: number;
  readonly startTimeUnixNano: string;
  readonly endTimeUnixNano: string;
  readonly attributes: readonly Attribute[];
  readonly status: { readonly code: number; readonly message: string } | null;
}

interface DecodedRequest {
  readonly resourceSpans: ReadonlyArray<{
    readonly resource: { readonly attributes: readonly Attribute[] };
    readonly scopeSpans: ReadonlyArray<{ readonly spans: readonly DecodedSpan[] }>;
  }>;
}

export interface CollectedSpan extends Pick<DecodedSpan, "name" | "kind" | "traceState" | "status"> {
  /** The ids are hexadecimal. `parentId` is "" for a root span. */
  readonly traceId: string;
  readonly spanId: string;
  readonly parentId: string;
  /** Nanoseconds since the Unix epoch. */
  readonly start: bigint;
  readonly end: bigint;
  readonly attributes: Readonly<Record<string, string | undefined>>;
  readonly resource: Readonly<Record<string, string | undefined>>;
}

export function decodeSpans(request: Uint8Array): CollectedSpan[] {
  const options = { longs: String, bytes: String, defaults: true, arrays: true };
  const decoded = ExportRequest.toObject(ExportRequest.decode(request), options) as DecodedRequest;
  return decoded.resourceSpans.flatMap(({ resource, scopeSpans }) =>
    scopeSpans.flatMap(({ spans }) =>
      spans.map((span) => ({
        traceId: hex(span.traceId),
        spanId: hex(span.spanId),
        parentId: hex(span.parentSpanId),
        traceState: span.traceState,
        name: span.name,
        kind: span.kind,
        start: BigInt(span.startTimeUnixNano),
        end: BigInt(span.endTimeUnixNano),
        attributes: record(span.attributes),
        resource: record(resource.attributes),
        status: span.status,
      })),
    ),
  );
}

function hex(base64: string): string {
  return Buffer.from(base64, "base64").toString("hex");
}

function record(attributes: readonly Attribute[]): Record<string, string | undefined> {
  return Object.fromEntries(attributes.map(({ key, value }) => [key, value.stringValue ?? value.intValue]));
}

export class SpanCollector {
  readonly spans: CollectedSpan[] = [];
  /** The headers of each request, in order. */
  readonly requests: IncomingHttpHeaders[] = [];
  /** Controls how requests are handled. With "hangs", the collector never responds. */
  mood: "takes" | "refuses" | "hangs" = "takes";
  readonly #server: Server | Http2Server;
  readonly #sessions = new Set<ServerHttp2Session>();
  readonly #isGrpc: boolean;

  private constructor(isGrpc: boolean) {
    this.#isGrpc = isGrpc;
    this.#server = isGrpc ? this.#overGrpc() : this.#overHttp();
  }

  static async listen(protocol: "grpc" | "http"): Promise<SpanCollector> {
    const collector = new SpanCollector(protocol === "grpc");
    collector.#server.listen(0, "127.0.0.1");
    await once(collector.#server, "listening");
    return collector;
  }

  /** The value for the `tracing.endpoint` setting. */
  get endpoint(): string {
    const { port } = this.#server.address() as AddressInfo;
    return `http://127.0.0.1:${port}${this.#isGrpc ? "" : "/v1/traces"}`;
  }

  #overHttp(): Server {
    return createHttpServer((request, response) => {
      void buffer(request).then((body) => {
        this.requests.push(request.headers);
        if (this.mood === "hangs") return;
        const isRight = request.method === "POST" && request.url === "/v1/traces" && this.mood === "takes";
        if (isRight) this.spans.push(...decodeSpans(body));
        response.writeHead(isRight ? 200 : 503).end();
      }, ignoreCut);
    });
  }

  #overGrpc(): Http2Server {
    const server = createHttp2Server();
    server.on("session", (session) => {
      this.#sessions.add(session);
      session.on("close", () => this.#sessions.delete(session));
    });
    server.on("stream", (stream: ServerHttp2Stream, headers) => {
      stream.on("error", ignoreCut);
      void buffer(stream).then((body) => {
        this.requests.push(headers);
        if (this.mood === "hangs") return;
        const type = { ":status": 200, "content-type": "application/grpc" };
        const isWhole = body.readUInt8(0) === 0 && body.readUInt32BE(1) === body.length - GRPC_PREFIX_BYTES;
        if (headers[":path"] !== GRPC_PATH || !isWhole || this.mood === "refuses") {
          stream.respond({ ...type, "grpc-status": GRPC_UNAVAILABLE }, { endStream: true });
          return;
        }
        this.spans.push(...decodeSpans(body.subarray(GRPC_PREFIX_BYTES)));
        stream.respond(type, { waitForTrailers: true });
        stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
        // An empty response means that no spans were rejected.
        stream.end(Buffer.alloc(GRPC_PREFIX_BYTES));
      }, ignoreCut);
    });
    return server;
  }

  async close(): Promise<void> {
    for (const session of this.#sessions) session.destroy();
    if ("closeAllConnections" in this.#server) this.#server.closeAllConnections();
    this.#server.close();
    if (this.#server.listening) await once(this.#server, "close");
  }
}

/** Ignores a dropped connection. The sender may be killed or may time out. */
function ignoreCut(): void {}
