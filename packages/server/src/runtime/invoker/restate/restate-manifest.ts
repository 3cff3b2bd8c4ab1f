/**
 * Translates Restate SDK manifests (versions 1 to 4) to Holdfast's format. Later versions only add fields, so one reader
 * handles all of them. This file validates the Restate-specific parts. The general manifest checks run afterwards.
 */

import {
  type EndpointManifest,
  type HandlerKind,
  isJsonObject,
  type RestateProtocolSupport,
  type ServiceKind,
} from "@holdfast/protocol";

import { incompatibleError, restateIncompatibleError } from "../discovery-errors.ts";
import { formatBadValue, type JsonObject } from "../manifest-check.ts";
import { parseInputSpec, isPresent, parseOutputSpec, RuleProblem } from "./content-type-rules.ts";
import { RESTATE_PROTOCOL_MIN } from "./protocol-versions.ts";

export const RESTATE_MANIFEST_MEDIA_TYPES: readonly string[] = [1, 2, 3, 4].map(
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

/** The handler type is "" if the handler has none. Unlisted combinations are rejected. */
const HANDLER_KINDS: ReadonlyArray<readonly [serviceType: string, handlerType: string, HandlerKind]> = [
  ["SERVICE", "", "plain"],
  ["SERVICE", "SHARED", "plain"],
  ["VIRTUAL_OBJECT", "", "exclusive"],
  ["VIRTUAL_OBJECT", "EXCLUSIVE", "exclusive"],
  ["VIRTUAL_OBJECT", "SHARED", "shared"],
  ["WORKFLOW", "", "shared"],
  ["WORKFLOW", "SHARED", "shared"],
  ["WORKFLOW", "WORKFLOW", "run"],
];

const MODES: ReadonlyMap<unknown, RestateProtocolSupport["mode"]> = new Map([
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

export function isRestateManifestMediaType(type: string): boolean {
  return RESTATE_MANIFEST_MEDIA_TYPES.includes(type);
}

/** Where a manifest came from, and the highest protocol version to use with its endpoint. */
export type ManifestOrigin = {
  readonly server: string;
  readonly http: "1.1" | "2";
  readonly versionMax: number;
  readonly isLambda?: boolean;
};

/** Translates a Restate manifest. The caller must still run the general manifest checks on the result. */
export function translateRestateManifest(url: string, value: unknown, response: ManifestOrigin): unknown {
  const malformed = (reason: string): Error => restateIncompatibleError(url, reason, MALFORMED);
  if (!isJsonObject(value)) throw malformed("its manifest is not an object");
  const endpoint = endpointOf(url, value, response);
  if (!Array.isArray(value["services"])) throw malformed("its manifest has no services");
  try {
    return {
      wires: ["restate"],
      sdk: response.server || "restate-sdk",
      runtime: "unknown",
      restate: endpoint,
      services: value["services"].map((service) => serviceOf(url, service)),
    } satisfies Omit<EndpointManifest, "services"> & { services: unknown };
  } catch (error) {
    if (error instanceof RuleProblem) throw incompatibleError(url, error.message);
    throw error;
  }
}

function endpointOf(
  url: string,
  manifest: JsonObject,
  { http, versionMax, isLambda = false }: ManifestOrigin,
): RestateProtocolSupport {
  const malformed = (reason: string): Error => restateIncompatibleError(url, reason, MALFORMED);
  const { protocolMode, minProtocolVersion: min, maxProtocolVersion: max } = manifest;
  const mode = MODES.get(protocolMode);
  if (mode === undefined) {
    throw malformed(
      `its manifest has the protocolMode ${formatBadValue(protocolMode)}; it must be BIDI_STREAM or REQUEST_RESPONSE`,
    );
  }
  if (!isVersion(min) || !isVersion(max) || min > max) {
    throw malformed(
      `its manifest has an invalid range of protocol versions: ${formatBadValue(min)} to ${formatBadValue(max)}`,
    );
  }
  if (max < RESTATE_PROTOCOL_MIN || min > versionMax) {
    throw restateIncompatibleError(
      url,
      `its SDK supports protocol versions ${min} to ${max}, but this server supports ${RESTATE_PROTOCOL_MIN} to ${versionMax}; upgrade the older of the two, or increase restate.protocolVersionMax`,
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

function serviceOf(url: string, service: unknown): JsonObject {
  if (!isJsonObject(service)) throw new RuleProblem("a service entry is not a JSON object");
  const { name, ty, handlers } = service;
  const kind = SERVICE_KINDS.get(ty);
  if (kind === undefined)
    throw new RuleProblem(`service "${formatBadValue(name)}" has the unknown type "${formatBadValue(ty)}"`);
  if (typeof name === "string" && name.toLowerCase().startsWith("restate")) {
    throw restateIncompatibleError(
      url,
      `the service name "${formatBadValue(name)}" is reserved: names must not start with "restate"`,
      RESERVED_NAME,
    );
  }
  if (!Array.isArray(handlers)) throw new RuleProblem(`service "${formatBadValue(name)}" has no handlers`);
  return {
    name,
    kind,
    ...documentationOf(service),
    ...optionsOf(service),
    handlers: handlers.map((handler) => handlerOf(service, handler)),
  };
}

function handlerOf(service: JsonObject, handler: unknown): JsonObject {
  const serviceName = formatBadValue(service["name"]);
  if (!isJsonObject(handler))
    throw new RuleProblem(`a handler entry of "${serviceName}" is not a JSON object`);
  const owner = `handler "${serviceName}/${formatBadValue(handler["name"])}"`;
  const type = handler["ty"] ?? "";
  const kind = HANDLER_KINDS.find((row) => row[0] === service["ty"] && row[1] === type)?.[2];
  if (kind === undefined) {
    throw new RuleProblem(
      `${owner} has an invalid combination of service type and handler type: ${formatBadValue(service["ty"])} and ${formatBadValue(type)}`,
    );
  }
  if (kind !== "run" && isPresent(handler["workflowCompletionRetention"]))
    throw new RuleProblem(`${owner} has a workflowCompletionRetention, but is not a workflow's main handler`);
  if (kind === "run" && isPresent(handler["idempotencyRetention"]))
    throw new RuleProblem(`${owner} has an idempotencyRetention, but is a workflow's main handler`);
  if (service["ingressPrivate"] === true && handler["ingressPrivate"] === false)
    throw new RuleProblem(`${owner} cannot be public, because its service is ingressPrivate`);
  return {
    name: handler["name"],
    kind,
    ...documentationOf(handler),
    ...optionsOf(handler),
    ...parseInputSpec(owner, handler["input"]),
    ...parseOutputSpec(owner, handler["output"]),
  };
}

/**
 * Extracts the documentation. An empty string counts as none, because one of Restate's SDKs sends it for missing
 * documentation.
 */
function documentationOf({ documentation }: JsonObject): JsonObject {
  return typeof documentation === "string" && documentation !== "" ? { documentation } : {};
}

/** Extracts the options of a service or handler. Unset options are omitted, so that they are inherited. */
function optionsOf(owner: JsonObject): JsonObject {
  const retryPolicy = retryPolicyOf(owner);
  return {
    ...renamed(owner, OPTIONS),
    ...(Object.keys(retryPolicy).length === 0 ? {} : { retryPolicy }),
  };
}

function retryPolicyOf(owner: JsonObject): JsonObject {
  const { retryPolicyMaxAttempts: attempts, retryPolicyOnMaxAttempts: last } = owner;
  if (isPresent(last) && last !== "PAUSE" && last !== "KILL") {
    throw new RuleProblem(
      `"${formatBadValue(owner["name"])}" has the retryPolicyOnMaxAttempts ${formatBadValue(last)}; it must be PAUSE or KILL`,
    );
  }
  return {
    ...renamed(owner, RETRY_FIELDS),
    // The count includes the first attempt, so the minimum is 1.
    ...(isPresent(attempts) ? { maxAttempts: attempts === 0 ? 1 : attempts } : {}),
    ...(isPresent(last) ? { onMaxAttempts: last === "KILL" ? "kill" : "pause" } : {}),
  };
}

function renamed(owner: JsonObject, names: ReadonlyArray<readonly [string, string]>): JsonObject {
  const present = names.filter(([from]) => isPresent(owner[from]));
  return Object.fromEntries(present.map(([from, to]) => [to, owner[from]]));
}
