/** The manifest of an endpoint: its services, and the protocols that it speaks. Served as JSON at GET {base}/discover. */

import type { HandlerOptions } from "./handler-options.ts";
import type { SchemaFingerprints } from "./message.ts";
import type { DeclaredSchedule } from "./schedules.ts";

/** Media type of the manifest. Versioned by the number in it. */
export const MANIFEST_MEDIA_TYPE = "application/vnd.holdfast.manifest.v1+json";

/** Path (below the deployment's URL) and upgrade token of the native wire. */
export const NATIVE_WIRE_PATH = "/holdfast/v1";
export const NATIVE_WIRE_PROTOCOL = "holdfast/1";
/**
 * In the request of an upgrade: the id of the engine's process. In the response: the id of the process that it has reached. Both
 * are new with every start, and have 1 to 64 characters of base64url. An older SDK sends none.
 */
export const INSTANCE_HEADER = "holdfast-instance";

/**
 * In the request of an upgrade by an engine whose log is shared: the log's id, and the epoch in which the engine leads. What a leader has sent
 * may arrive when another one has long taken over, so an endpoint serves only the newest epoch of a log.
 */
export const TERM_HEADER = "holdfast-term";

/**
 * Media type of the wire "request-response". Each attempt is a POST to {base}/invoke/{service}/{handler}. The request has the frames of
 * Start and the journal, the response those of the handler's messages, until it ends or has to wait. Ping frames may be in between.
 */
export const FRAMES_MEDIA_TYPE = "application/vnd.holdfast.frames.v1";

export type ServiceKind = "service" | "object" | "workflow";

/** `run` is a workflow's main handler; `shared` runs beside others; `exclusive` is one at a time per key. Plain services have `plain`. */
export type HandlerKind = "plain" | "exclusive" | "shared" | "run";

/** What a handler of a Restate SDK requires of requests. Absent: nothing. */
export type InputRule = {
  /** A request may not lack a body. */
  readonly isRequired?: boolean;
  /** Media type that a request's body must have; wildcards as in "application/*". */
  readonly contentType?: string;
  /** For documentation and generators; requests are not checked against it. */
  readonly jsonSchema?: unknown;
};

/** What a handler of a Restate SDK declares about its responses. */
export type OutputRule = {
  readonly contentType?: string;
  /** An empty response also has the content type. */
  readonly setContentTypeIfEmpty?: boolean;
  readonly jsonSchema?: unknown;
};

/**
 * What a schema of the handler is certain to refuse. The engine refuses such a value before it starts anything; the handler may
 * refuse others.
 */
export type CertainSchema = {
  /** JSON Schema, 2020-12. */
  readonly schema: unknown;
  /** A missing value is refused too. */
  readonly isRequired: boolean;
};

/** Where a part is absent, nothing is certain. */
export type CertainSchemas = {
  readonly input?: CertainSchema;
  /** By name of the promise. */
  readonly promises?: Readonly<Record<string, CertainSchema>>;
  /** Present if the handler has a schema for its input or for promises. The engine keeps them with each call that it accepts. */
  readonly fingerprints?: SchemaFingerprints;
};

export type HandlerManifest = HandlerOptions & {
  readonly name: string;
  readonly kind: HandlerKind;
  readonly documentation?: string;
  readonly metadata?: Readonly<Record<string, string>>;
  /**
   * JSON Schema of the input, if the definition has a schema that can be converted. For documentation and generators: the
   * handler's own schema may convert its input, and so accept more.
   */
  readonly inputSchema?: unknown;
  readonly outputSchema?: unknown;
  readonly certain?: CertainSchemas;
  /** Names that its own text passes to `ctx.since`. */
  readonly since?: readonly string[];
  /** Present if the handler has a function for tags. By name, the JSON path of each in the input; null if the function computes it. */
  readonly tags?: Readonly<Record<string, string | null>>;
  readonly schedules?: readonly DeclaredSchedule[];
  readonly inputRule?: InputRule;
  readonly outputRule?: OutputRule;
  /** Workflows: names of the declared durable promises with the JSON Schema of their payload (`true`: anything). */
  readonly promises?: Readonly<Record<string, unknown>>;
};

export type ServiceManifest = HandlerOptions & {
  readonly name: string;
  readonly kind: ServiceKind;
  readonly documentation?: string;
  readonly metadata?: Readonly<Record<string, string>>;
  readonly handlers: readonly HandlerManifest[];
};

/** Properties of an endpoint that speaks the Restate service protocol. */
export type RestateEndpoint = {
  readonly minProtocolVersion: number;
  readonly maxProtocolVersion: number;
  /** In mode `request-response` it receives nothing after the journal, so each wait ends the attempt. */
  readonly mode: "bidirectional" | "request-response";
  /** Version of HTTP that discovery found. Over HTTP/1.1 every endpoint is driven in mode `request-response`. */
  readonly http: "1.1" | "2";
  /** A function like those of AWS Lambda: the URL calls it, and each request and response is JSON in a body. */
  readonly lambda?: {
    /** Compression that it accepts for large bodies. */
    readonly compression?: "zstd";
  };
};

export type EndpointManifest = {
  /** Wires the endpoint serves, best first. */
  readonly wires: ReadonlyArray<"in-process" | "native" | "request-response" | "restate">;
  /** Set by the engine, for "request-response": the endpoint speaks HTTP/2. */
  readonly http?: "2";
  /** E.g. "holdfast-sdk-typescript/0.1.0". */
  readonly sdk: string;
  /** E.g. "node/24.21.0". */
  readonly runtime: string;
  /** Name of the release, such as a Git commit. Sent only in response to `ACCEPTS_RELEASE_HEADER`. */
  readonly release?: string;
  /** Its SDK can deliver a named signal to the newest wait for its name. The engine asks for this with each signal. */
  readonly signalsToNewest?: true;
  /** Its SDK can tell what a handler waits for. */
  readonly tellsAwaited?: true;
  /** Its SDK takes `keptKeys` and `firstAwakeable` from a Start. */
  readonly keepsKeys?: true;
  /** Its SDK takes `passedEntries` and `givenEntries` from a Start. */
  readonly takesPassed?: true;
  /** Its SDK can judge a journal without executing anything: see `verdict.ts`. */
  readonly judges?: true;
  /** Present if and only if `wires` contains "restate". */
  readonly restate?: RestateEndpoint;
  readonly services: readonly ServiceManifest[];
};

/** True if the endpoint's handlers use a Restate SDK. */
export function isRestateEndpoint({ restate }: EndpointManifest): boolean {
  return restate !== undefined;
}
