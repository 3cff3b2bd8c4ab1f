/** Tests how Restate SDK manifests are translated, which ones are rejected, and with what reason. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { HoldfastError } from "@holdfast/protocol";

import { checkManifest } from "../manifest-check.ts";
import { isRestateManifestMediaType, translateRestateManifest } from "./restate-manifest.ts";

const URL = "http://sdk.test:9080";
const ANSWER = { server: "restate-sdk-go/1.0", http: "2", versionMax: 6 } as const;

const read = (manifest: unknown) => checkManifest(URL, translateRestateManifest(URL, manifest, ANSWER));

const manifest = (changes: object): object => ({
  protocolMode: "BIDI_STREAM",
  minProtocolVersion: 5,
  maxProtocolVersion: 7,
  services: [{ name: "greeter", ty: "SERVICE", handlers: [{ name: "greet" }] }],
  ...changes,
});
const withService = (changes: object): object =>
  manifest({ services: [{ name: "greeter", ty: "SERVICE", handlers: [{ name: "greet" }], ...changes }] });
const withHandler = (handler: object, ty = "SERVICE"): object =>
  withService({
    ty,
    handlers: [
      { name: "run", ...(ty === "WORKFLOW" ? { ty } : {}) },
      { name: "greet", ...handler },
    ],
  });

describe("a Restate manifest", () => {
  it("is recognized only by an exact media type", () => {
    for (const version of [1, 2, 3, 4])
      assert.ok(isRestateManifestMediaType(`application/vnd.restate.endpointmanifest.v${version}+json`));
    for (const type of [
      "application/vnd.restate.endpointmanifest.v5+json",
      "application/vnd.restate.endpointmanifest.v4+json; charset=utf-8",
      "application/json",
    ]) {
      assert.ok(!isRestateManifestMediaType(type), type);
    }
  });

  it("with minimal content yields the SDK, the services and the protocol mode", () => {
    assert.deepEqual(read(manifest({})), {
      wires: ["restate"],
      sdk: "restate-sdk-go/1.0",
      runtime: "unknown",
      restate: { minProtocolVersion: 5, maxProtocolVersion: 7, mode: "bidirectional", http: "2" },
      services: [{ name: "greeter", kind: "service", handlers: [{ name: "greet", kind: "plain" }] }],
    });
  });

  it("in request/response mode keeps that mode", () => {
    assert.equal(read(manifest({ protocolMode: "REQUEST_RESPONSE" })).restate?.mode, "request-response");
  });

  const options = {
    inactivityTimeout: 1,
    abortTimeout: 2,
    journalRetention: 3,
    idempotencyRetention: 4,
    enableLazyState: true,
    ingressPrivate: true,
    metadata: { "dev.restate.serde.preview.json": "x" },
    retryPolicyInitialInterval: 5,
    retryPolicyMaxInterval: 6,
    retryPolicyMaxAttempts: 7,
    retryPolicyExponentiationFactor: 1.5,
    retryPolicyOnMaxAttempts: "KILL",
  };
  const translated = {
    inactivityTimeoutMs: 1,
    abortTimeoutMs: 2,
    journalRetentionMs: 3,
    idempotencyRetentionMs: 4,
    lazyState: true,
    ingressPrivate: true,
    metadata: { "dev.restate.serde.preview.json": "x" },
    retryPolicy: {
      initialIntervalMs: 5,
      maxIntervalMs: 6,
      maxAttempts: 7,
      factor: 1.5,
      onMaxAttempts: "kill",
    },
  };

  it("keeps all service and handler options", () => {
    const [service] = read(withService({ ...options, documentation: "docs" })).services;
    const { handlers, name, kind, ...rest } = service ?? { handlers: [] };
    assert.deepEqual([handlers.length, name, kind], [1, "greeter", "service"]);
    assert.deepEqual(rest, { ...translated, documentation: "docs" });
    const [handler] =
      read(withService({ handlers: [{ name: "greet", ...options }] })).services[0]?.handlers ?? [];
    assert.deepEqual(handler, { name: "greet", kind: "plain", ...translated });
  });

  it("treats null options and empty documentation as not set", () => {
    const nothing = Object.fromEntries(Object.keys(options).map((name) => [name, null]));
    const [service] = read(withService({ ...nothing, documentation: "" })).services;
    assert.deepEqual(Object.keys(service ?? {}), ["name", "kind", "handlers"]);
  });

  it("allows at least one attempt", () => {
    const [service] = read(withService({ retryPolicyMaxAttempts: 0 })).services;
    assert.deepEqual(service?.retryPolicy, { maxAttempts: 1 });
  });

  it("keeps the handlers' input and output rules separate from the schemas that validate inputs", () => {
    const input = { required: false, contentType: "application/*", jsonSchema: { type: "string" } };
    const output = {
      contentType: "text/plain; charset=utf-8",
      setContentTypeIfEmpty: true,
      jsonSchema: true,
    };
    const [, handler] = read(withHandler({ input, output })).services[0]?.handlers ?? [];
    assert.deepEqual(handler, {
      name: "greet",
      kind: "plain",
      inputRule: { isRequired: false, contentType: "application/*", jsonSchema: { type: "string" } },
      outputRule: { contentType: "text/plain; charset=utf-8", setContentTypeIfEmpty: true, jsonSchema: true },
    });
  });

  const kinds: ReadonlyArray<
    readonly [service: string, handler: string | undefined, kind: string | undefined]
  > = [
    ["SERVICE", undefined, "plain"],
    ["SERVICE", "SHARED", "plain"],
    ["SERVICE", "EXCLUSIVE", undefined],
    ["SERVICE", "WORKFLOW", undefined],
    ["VIRTUAL_OBJECT", undefined, "exclusive"],
    ["VIRTUAL_OBJECT", "EXCLUSIVE", "exclusive"],
    ["VIRTUAL_OBJECT", "SHARED", "shared"],
    ["VIRTUAL_OBJECT", "WORKFLOW", undefined],
    ["WORKFLOW", undefined, "shared"],
    ["WORKFLOW", "SHARED", "shared"],
    ["WORKFLOW", "EXCLUSIVE", undefined],
  ];
  for (const [ty, handlerType, kind] of kinds) {
    it(`in a ${ty} has its handlers ${handlerType ?? "without a type"} ${kind === undefined ? "refused" : `be ${kind}`}`, () => {
      const given = withHandler(handlerType === undefined ? {} : { ty: handlerType }, ty);
      if (kind === undefined)
        assert.throws(() => read(given), /invalid combination of service type and handler type/);
      else assert.equal(read(given).services[0]?.handlers[1]?.kind, kind);
    });
  }

  const rejected: ReadonlyArray<[name: string, given: unknown, reason: RegExp, code?: string]> = [
    ["no object", [], /not an object/, "META0013"],
    ["no mode", manifest({ protocolMode: undefined }), /protocolMode undefined/, "META0013"],
    ["an unknown mode", manifest({ protocolMode: "MAGIC" }), /protocolMode MAGIC/, "META0013"],
    [
      "a mode that every object has",
      manifest({ protocolMode: "constructor" }),
      /protocolMode constructor/,
      "META0013",
    ],
    ["no versions", manifest({ maxProtocolVersion: undefined }), /5 to undefined/, "META0013"],
    ["versions the wrong way round", manifest({ minProtocolVersion: 8 }), /8 to 7/, "META0013"],
    [
      "only later versions",
      manifest({ minProtocolVersion: 7 }),
      /versions 7 to 7, but this server supports 5 to 6/,
      "META0012",
    ],
    [
      "only earlier versions",
      manifest({ minProtocolVersion: 1, maxProtocolVersion: 4 }),
      /1 to 4/,
      "META0012",
    ],
    ["no services", manifest({ services: undefined }), /no services/, "META0013"],
    ["an empty list of services", manifest({ services: [] }), /no services/],
    ["a service of an unknown type", withService({ ty: "THING" }), /unknown type "THING"/],
    ["a reserved name", withService({ name: "ReStateful" }), /"ReStateful" is reserved/, "META0005"],
    ["a name for the API's description", withService({ name: "OpenAPI" }), /reserved/],
    ["a name that is none", withService({ name: "a/b" }), /is not a valid service name/],
    [
      "a service twice",
      manifest({
        services: [1, 2].map(() => ({ name: "a", ty: "SERVICE", handlers: [{ name: "b" }] })),
      }),
      /twice/,
    ],
    ["a handler twice", withService({ handlers: [{ name: "b" }, { name: "b" }] }), /twice/],
    [
      "a workflow without a main handler",
      withService({ ty: "WORKFLOW" }),
      /exactly one handler of kind "run"/,
    ],
    [
      "a workflow's retention elsewhere",
      withHandler({ workflowCompletionRetention: 1 }),
      /workflowCompletionRetention/,
    ],
    [
      "an idempotency retention of a workflow's main handler",
      withService({
        ty: "WORKFLOW",
        handlers: [{ name: "run", ty: "WORKFLOW", idempotencyRetention: 1 }],
      }),
      /idempotencyRetention/,
    ],
    [
      "a public handler of a private service",
      withService({ ingressPrivate: true, handlers: [{ name: "greet", ingressPrivate: false }] }),
      /cannot be public/,
    ],
    ["a negative duration", withHandler({ abortTimeout: -1 }), /abortTimeoutMs .* not -1/],
    ["an unknown end of a retry policy", withService({ retryPolicyOnMaxAttempts: "SHRUG" }), /PAUSE or KILL/],
    [
      "an input that is not a media type",
      withHandler({ input: { contentType: "json" } }),
      /which is not a media type/,
    ],
    [
      "an output that is not a valid header value",
      withHandler({ output: { contentType: "a\r\nb" } }),
      /is not a valid header value/,
    ],
    ["a schema that is none", withHandler({ input: { jsonSchema: "string" } }), /not an object or a boolean/],
    [
      "a schema that refers elsewhere",
      withHandler({ output: { jsonSchema: { items: [{ $ref: "http://elsewhere.invalid/x" }] } } }),
      /refers to http:\/\/elsewhere/,
    ],
  ];
  for (const [name, given, reason, code] of rejected) {
    it(`with ${name} is rejected`, () => {
      assert.throws(
        () => read(given),
        (error: unknown) => {
          assert.ok(error instanceof HoldfastError);
          assert.equal(error.code, "deployment-incompatible");
          assert.match(error.message, reason);
          assert.equal(error.details["restateCode"], code);
          return true;
        },
      );
    });
  }
});
