/**
 * Translates Restate SDK manifests (versions 1 to 4) to Holdfast's format. Later versions only add fields, so one reader
 * handles all of them. This file validates the Restate-specific parts. The general manifest checks run afterwards.
 */

import type { EndpointManifest, HandlerKind, RestateEndpoint, ServiceKind } from "@holdfast/protocol";

import { incompatible, incompatibleWithRestate } from "../discovery-errors.ts";
import { isObject, shown, type Json } from "../manifest-check.ts";
import { inputRuleOf, isGiven, outputRuleOf, RuleProblem } from "./manifest-rules.ts";
import { PROTOCOL_VERSION_MIN } from "./protocol-versions.ts";

export const RESTATE_MANIFEST_TYPES: readonly string[] = [1, 2, 3, 4].map(
  (version) => `application/vnd.restate.endpointmanifest.v${version}+json`,
);

/** The error codes that Restate's clients expect for these rejections. */
const RESERVED_NAME = "META0005";
const NO_COMMON_VERSION = "META0012";
const MALFORMED = "META0013";

// These are Maps because the keys come from untrusted input, and a plain object would also match "constructor".
const SERVICE_KINDS: ReadonlyMap<unknown, ServiceKind> = new Map([
  ["SERVICE", "service"],
  ["VIRTUAL_OBJECT", "object"],
  ["WORKFLOW", "workflow"],
]);

/** Keyed by service type and then by handler type ("" if the handler has none). Unlisted combinations are rejected. */
const HANDLER_KINDS: ReadonlyMap<unknown, ReadonlyMap<unknown, HandlerKind>> = new Map([
  [
    "SERVICE",
    new Map<unknown, HandlerKind>([
      ["", "plain"],
      ["SHARED", "plain"],
    ]),
  ],
  [
    "VIRTUAL_OBJECT",
    new Map<unknown, HandlerKind>([
      ["", "exclusive"],
      ["EXCLUSIVE", "exclusive"],
      ["SHARED", "shared"],
    ]),
  ],
  [
    "WORKFLOW",
    new Map<unknown, HandlerKind>([
      ["", "shared"],
      ["SHARED", "shared"],
      ["WORKFLOW", "run"],
    ]),
  ],
]);

const MODES: ReadonlyMap<unknown, RestateEndpoint["mode"]> = new Map([
  ["BIDI_STREAM", "bidirectional"],
  ["REQUEST_RESPONSE", "request-response"],
]);

const OPTIONS: ReadonlyArray<readonly [string, string]> = [
  ["inactivityTimeout", "inactivityTimeoutMs"],
  ["abortTimeout", "abortTimeoutMs"],
  ["journalRetention", "journalRetentionMs"],
  ["idempotencyRetention", "idempotencyRetentionMs"],
  ["workflowCompletionRetention", "workflowRetentionMs"],
  ["enableLazyState", "lazyState"],
  ["ingressPrivate", "ingressPrivate"],
  ["metadata", "metadata"],
];

const RETRY_FIELDS: ReadonlyArray<readonly [string, string]> = [
  ["retryPolicyInitialInterval", "initialIntervalMs"],
  ["retryPolicyMaxInterval", "maxIntervalMs"],
  ["retryPolicyExponentiationFactor", "factor"],
];

export function isRestateManifest(type: string): boolean {
  return RESTATE_MANIFEST_TYPES.includes(type);
}

/** Where a manifest came from, and the highest protocol version to use with its endpoint. */
export type RestateAnswer = {
  readonly server: string;
  readonly http: "1.1" | "2";
  readonly versionMax: number;
  /** True if the endpoint was invoked as a Lambda function. */
  readonly isLambda?: boolean;
};

/** Translates a Restate manifest. The caller must still run the general manifest checks on the result. */
export function translateManifest(url: string, value: unknown, answer: RestateAnswer): unknown {
  const malformed = (reason: string): Error => incompatibleWithRestate(url, reason, MALFORMED);
  if (!isObject(value)) throw malformed("its manifest is not an object");
  const endpoint = endpointOf(url, value, answer);
  if (!Array.isArray(value["services"])) throw malformed("its manifest has no services");
  try {
    return {
      wires: ["restate"],
      sdk: answer.server || "restate-sdk",
      runtime: "unknown",
      restate: endpoint,
      services: value["services"].map((service) => serviceOf(url, service)),
    } satisfies Omit<EndpointManifest, "services"> & { services: unknown };
  } catch (error) {
    if (error instanceof RuleProblem) throw incompatible(url, error.message);
    throw error;
  }
}

function endpointOf(
  url: string,
  manifest: Json,
  { http, versionMax, isLambda = false }: RestateAnswer,
): RestateEndpoint {
  const { protocolMode, minProtocolVersion: min, maxProtocolVersion: max } = manifest;
  const mode = MODES.get(protocolMode);
  if (mode === undefined) {
    throw incompatibleWithRestate(
      url,
      `its manifest has the protocolMode ${shown(protocolMode)}; it must be BIDI_STREAM or REQUEST_RESPONSE`,
      MALFORMED,
    );
  }
  if (!isVersion(min) || !isVersion(max) || min > max) {
    throw incompatibleWithRestate(
      url,
      `its manifest has an invalid range of protocol versions: ${shown(min)} to ${shown(max)}`,
      MALFORMED,
    );
  }
  if (max < PROTOCOL_VERSION_MIN || min > versionMax) {
    throw incompatibleWithRestate(
      url,
      `its SDK supports protocol versions ${min} to ${max}, but this server supports ${PROTOCOL_VERSION_MIN} to ${versionMax}; upgrade the older of the two, or increase restate.protocolVersionMax`,
      NO_COMMON_VERSION,
    );
  }
  const versions = { minProtocolVersion: min, maxProtocolVersion: max };
  if (!isLambda) return { ...versions, mode, http };
  const lambda = manifest["lambdaCompression"] === "zstd" ? ({ compression: "zstd" } as const) : {};
  return { ...versions, mode: "request-response", http, lambda };
}

function isVersion(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 1;
}

function serviceOf(url: string, service: unknown): Json {
  if (!isObject(service)) throw new RuleProblem("a service entry is not a JSON object");
  const { name, ty, handlers } = service;
  const kind = SERVICE_KINDS.get(ty);
  if (kind === undefined)
    throw new RuleProblem(`service "${shown(name)}" has the unknown type "${shown(ty)}"`);
  if (typeof name === "string" && name.toLowerCase().startsWith("restate")) {
    throw incompatibleWithRestate(
      url,
      `the service name "${shown(name)}" is reserved: names must not start with "restate"`,
      RESERVED_NAME,
    );
  }
  if (!Array.isArray(handlers)) throw new RuleProblem(`service "${shown(name)}" has no handlers`);
  return {
    name,
    kind,
    ...documentationOf(service),
    ...optionsOf(service),
    handlers: handlers.map((handler) => handlerOf(service, handler)),
  };
}

function handlerOf(service: Json, handler: unknown): Json {
  const serviceName = shown(service["name"]);
  if (!isObject(handler)) throw new RuleProblem(`a handler entry of "${serviceName}" is not a JSON object`);
  const owner = `handler "${serviceName}/${shown(handler["name"])}"`;
  const type = handler["ty"] ?? "";
  const kind = HANDLER_KINDS.get(service["ty"])?.get(type);
  if (kind === undefined) {
    throw new RuleProblem(
      `${owner} has an invalid combination of service type and handler type: ${shown(service["ty"])} and ${shown(type)}`,
    );
  }
  if (kind !== "run" && isGiven(handler["workflowCompletionRetention"]))
    throw new RuleProblem(`${owner} has a workflowCompletionRetention, but is not a workflow's main handler`);
  if (kind === "run" && isGiven(handler["idempotencyRetention"]))
    throw new RuleProblem(`${owner} has an idempotencyRetention, but is a workflow's main handler`);
  if (service["ingressPrivate"] === true && handler["ingressPrivate"] === false)
    throw new RuleProblem(`${owner} cannot be public, because its service is ingressPrivate`);
  return {
    name: handler["name"],
    kind,
    ...documentationOf(handler),
    ...optionsOf(handler),
    ...inputRuleOf(owner, handler["input"]),
    ...outputRuleOf(owner, handler["output"]),
  };
}

/**
 * Extracts the documentation. An empty string counts as none, because one of Restate's SDKs sends it for missing
 * documentation.
 */
function documentationOf({ documentation }: Json): Json {
  return typeof documentation === "string" && documentation !== "" ? { documentation } : {};
}

/** Extracts the options of a service or handler. Unset options are omitted, so that they are inherited. */
function optionsOf(owner: Json): Json {
  const retryPolicy = retryPolicyOf(owner);
  return {
    ...renamed(owner, OPTIONS),
    ...(Object.keys(retryPolicy).length === 0 ? {} : { retryPolicy }),
  };
}

function retryPolicyOf(owner: Json): Json {
  const { retryPolicyMaxAttempts: attempts, retryPolicyOnMaxAttempts: last } = owner;
  if (isGiven(last) && last !== "PAUSE" && last !== "KILL") {
    throw new RuleProblem(
      `"${shown(owner["name"])}" has the retryPolicyOnMaxAttempts ${shown(last)}; it must be PAUSE or KILL`,
    );
  }
  return {
    ...renamed(owner, RETRY_FIELDS),
    // The count includes the first attempt, so the minimum is 1.
    ...(isGiven(attempts) ? { maxAttempts: attempts === 0 ? 1 : attempts } : {}),
    ...(isGiven(last) ? { onMaxAttempts: last === "KILL" ? "kill" : "pause" } : {}),
  };
}

function renamed(owner: Json, names: ReadonlyArray<readonly [string, string]>): Json {
  const given = names.filter(([from]) => isGiven(owner[from]));
  return Object.fromEntries(given.map(([from, to]) => [to, owner[from]]));
}
