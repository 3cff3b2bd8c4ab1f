/** The manifest of an endpoint, which lists its services and supported protocols. Served as JSON at GET {base}/discover. */

import type { EventBatchRule } from "../events.ts";
import type { HandlerOptionFields, HandlerOptions } from "../handler-options.ts";
import type { DeclaredSchedule } from "../schedules.ts";
import type { SchemaFingerprints } from "./message.ts";

/** The media type of the manifest, which includes its version. */
export const MANIFEST_MEDIA_TYPE = "application/vnd.holdfast.manifest.v1+json";

/** The path (relative to the deployment's URL) and the upgrade token of the native transport. */
export const NATIVE_TRANSPORT_PATH = "/holdfast/v1";
export const NATIVE_UPGRADE_TOKEN = "holdfast/1";
/**
 * In an upgrade request, the id of the engine's process. In the response, the id of the process that the request reached.
 * Both ids change at every start, and consist of 1 to 64 base64url characters. Older SDKs do not send this header.
 */
export const INSTANCE_ID_HEADER = "holdfast-instance";

/**
 * Sent in an upgrade request by an engine with a shared log. Contains the log's id and the epoch in which the engine is the
 * leader. A request may arrive long after another leader has taken over, so an endpoint serves only the newest epoch of a
 * log.
 */
export const LEADER_TERM_HEADER = "holdfast-term";

/**
 * The media type of the "request-response" transport. Each attempt is a POST to {base}/invoke/{service}/{handler}. The
 * request contains the frames of Start and the journal. The response contains the frames of the handler's messages until the
 * handler completes or has to wait. Ping frames may be interleaved.
 */
export const FRAMES_MEDIA_TYPE = "application/vnd.holdfast.frames.v1";

export type ServiceKind = "service" | "object" | "workflow";

/**
 * `run` is a workflow's main handler. `shared` handlers run concurrently with others. `exclusive` handlers run one at a time
 * per key. The handlers of plain services are `plain`.
 */
export type HandlerKind = "plain" | "exclusive" | "shared" | "run";

/** The requirements that a Restate SDK handler places on requests. An absent field imposes no requirement. */
export type HandlerInputSpec = {
  /** True if a request must have a body. */
  readonly isRequired?: boolean;
  /** Media type that a request's body must have; wildcards as in "application/*". */
  readonly contentType?: string;
  /** The JSON Schema of the input, for documentation and code generators. Requests are not validated against it. */
  readonly jsonSchema?: unknown;
};

/** The response properties that a Restate SDK handler declares. */
export type HandlerOutputSpec = {
  readonly contentType?: string;
  /** True if the content type is also set on an empty response. */
  readonly setContentTypeIfEmpty?: boolean;
  readonly jsonSchema?: unknown;
};

/**
 * A conservative approximation of a handler's schema. Any value that the approximation rejects is certain to be rejected by
 * the handler too. The engine rejects such values before starting an invocation. The handler may still reject other values.
 */
export type ServerSideSchema = {
  /** JSON Schema, 2020-12. */
  readonly schema: unknown;
  /** True if a missing value is also rejected. */
  readonly isRequired: boolean;
  /** The handler reads the value with the default codec. Otherwise any text that contains `"$` may be another codec's encoding. */
  readonly usesDefaultCodec?: true;
};

/** The conservative schemas of a handler's input and promises. If a schema is absent, the engine accepts any value. */
export type ServerSideSchemas = {
  readonly input?: ServerSideSchema;
  /** Keyed by promise name. */
  readonly promises?: Readonly<Record<string, ServerSideSchema>>;
  /**
   * Present if the handler has a schema for its input or for promises. The engine stores the fingerprints with each call
   * that it accepts.
   */
  readonly fingerprints?: SchemaFingerprints;
  /**
   * For each of the handler's `schedules`, its `StoredScheduleSettings.encodedInput` or null. The list is here because no server
   * counts a change of `certain` as a change of the definitions, so an SDK can add it to unchanged code.
   */
  readonly encodedScheduleInputs?: ReadonlyArray<string | null>;
};

/** The value of `onFailure` in a manifest. */
export type OnFailureTarget = {
  readonly service: string;
  readonly handler: string;
  readonly kind: HandlerKind;
};

/** Options with a rule in `handler-options.ts` get their fields from that table. */
export type HandlerManifest = HandlerOptions & HandlerFields;

type HandlerFields = HandlerOptionFields<{ level: string }> & {
  readonly name: string;
  readonly kind: HandlerKind;
  readonly documentation?: string;
  readonly metadata?: Readonly<Record<string, string>>;
  /**
   * The JSON Schema of the input, if the handler's schema can be converted to one. It is only for documentation and code
   * generators, because the handler's own schema may coerce its input and therefore accept more values.
   */
  readonly inputSchema?: unknown;
  readonly outputSchema?: unknown;
  readonly certain?: ServerSideSchemas;
  /** The `ctx.since` names that an older SDK found in the handler's source text. */
  readonly since?: readonly string[];
  /**
   * Present if the handler has a tag function. Maps each tag name to its JSON path in the input, or to null if the function
   * computes the value.
   */
  readonly tags?: Readonly<Record<string, string | null>>;
  readonly schedules?: readonly DeclaredSchedule[];
  /** The handler's former names, as "service/handler". The manifest also has a handler for each. See `renamed-handlers.ts`. */
  readonly renamedFrom?: readonly string[];
  /** The handler receives the request body as bytes, with any content type. See `raw-input.ts`. */
  readonly isRaw?: true;
  /** The deployment must verify each request before the server accepts it. See `webhook-verification.ts`. */
  readonly verifies?: true;
  /** The lowercase names of the request headers that only the verifier receives. */
  readonly secretHeaders?: readonly string[];
  /** The server queues a send that cannot be verified immediately, instead of rejecting it. */
  readonly queuesUnverified?: true;
  /** The names of the events that start the handler. */
  readonly on?: readonly string[];
  readonly batch?: EventBatchRule;
  /** The handler that the engine starts when an invocation fails. The SDK copies a service's value to its handlers. */
  readonly onFailure?: OnFailureTarget;
  /** The names of the events that cancel the handler's invocations with the same key. */
  readonly cancelOn?: readonly string[];
  readonly inputRule?: HandlerInputSpec;
  readonly outputRule?: HandlerOutputSpec;
  /**
   * For a workflow, maps the name of each declared durable promise to the JSON Schema of its payload. `true` allows any
   * payload.
   */
  readonly promises?: Readonly<Record<string, unknown>>;
};

export type ServiceManifest = HandlerOptions & {
  readonly name: string;
  readonly kind: ServiceKind;
  readonly documentation?: string;
  readonly metadata?: Readonly<Record<string, string>>;
  readonly handlers: readonly HandlerManifest[];
};

/** The properties of an endpoint that uses the Restate service protocol. */
export type RestateProtocolSupport = {
  readonly minProtocolVersion: number;
  readonly maxProtocolVersion: number;
  /** In `request-response` mode the endpoint receives nothing after the journal, so every wait ends the attempt. */
  readonly mode: "bidirectional" | "request-response";
  /** The HTTP version detected during discovery. Over HTTP/1.1, the engine always uses `request-response` mode. */
  readonly http: "1.1" | "2";
  /**
   * Set for an AWS Lambda-style function. The URL invokes the function, and each request and response is wrapped in a JSON
   * body.
   */
  readonly lambda?: {
    /** The compression that the function accepts for large bodies. */
    readonly compression?: "zstd";
  };
};

export type EndpointManifest = {
  /** The transports that the endpoint supports, in order of preference. */
  readonly wires: ReadonlyArray<"in-process" | "native" | "request-response" | "restate">;
  /** Set by the engine if a "request-response" endpoint supports HTTP/2. */
  readonly http?: "2";
  /** E.g. "holdfast-sdk-typescript/0.6.0". */
  readonly sdk: string;
  /** E.g. "node/24.21.0". */
  readonly runtime: string;
  /** In-process only. For each service, the hashes of its input, promise and event schemas, by which replicas compare their code. */
  readonly schemaHashes?: Readonly<Record<string, readonly string[]>>;
  /** Name of the release, such as a Git commit. Sent only in response to `ACCEPTS_RELEASE_HEADER`. */
  readonly release?: string;
  /** The SDK can deliver a named signal to the newest wait for that name. The engine requests this with each signal. */
  readonly signalsToNewest?: true;
  /** The SDK can report what a handler is waiting for. */
  readonly tellsAwaited?: true;
  /** The SDK supports `keptKeys` and `firstAwakeable` in Start. */
  readonly keepsKeys?: true;
  /** The SDK supports `passedEntries` and `givenEntries` in Start. */
  readonly takesPassed?: true;
  /** The SDK reads `FAILURE_INFO_HEADER`, so its handlers can be failure handlers. It also supports strict cancellation. */
  readonly takesFailures?: true;
  /** The SDK supports `kept` in Start. */
  readonly takesKeptCommands?: true;
  /** The SDK supports `newSeeds` in Start. See `NEW_SEEDS_MANIFEST_FIELD`. */
  readonly takesNewSeeds?: true;
  /** The endpoint has interceptors, which need `trace` in Start. */
  readonly needsTrace?: true;
  /** The SDK can run a replay check on a journal without executing anything. See `replay-check-verdict.ts`. */
  readonly judges?: true;
  /** The handlers read JSON integers of any size without rounding, so operators and the outbox may send them. */
  readonly exactIntegers?: true;
  /** A struct field that is zero equals an absent one, and only the ingress rejects an unknown field. */
  readonly evolvesStructs?: true;
  /** The SDK supports `testTime` in Start. A test server rejects other deployments. */
  readonly readsTestTime?: true;
  /** Present if and only if `wires` contains "restate". */
  readonly restate?: RestateProtocolSupport;
  readonly services: readonly ServiceManifest[];
  /**
   * The state that objects and workflows declare, by service. It only produces warnings, so it is not part of `services`, whose
   * changes require a forced registration. See `STATE_MANIFEST_FIELD`.
   */
  readonly state?: Readonly<Record<string, StateDeclaration>>;
};

/** Maps the names of state values and lists to the JSON Schemas of their stored values. `true` is an unknown type. */
export type StateDeclaration = Readonly<Record<string, unknown>>;

/** True if the endpoint's handlers use a Restate SDK. */
export function isRestateEndpoint({ restate }: EndpointManifest): boolean {
  return restate !== undefined;
}
