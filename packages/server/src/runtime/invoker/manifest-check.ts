/** Validates endpoint manifests. No field is used without validation. */

import {
  EVENT_BATCH_SIZE_MAX,
  type EndpointManifest,
  EVENT_NAME_PATTERN,
  FORMER_NAMES_MAX,
  HANDLER_NAME_PATTERN,
  type HandlerKind,
  type HandlerManifest,
  HoldfastError,
  isJsonObject,
  isSameJson,
  type DeclaredSchedule,
  isManifestHeaderName,
  isReleaseName,
  isReservedName,
  manifestOptions,
  parseJsonPath,
  RELEASE_NAME_RULE_TEXT,
  SERVICE_NAME_PATTERN,
  type ServiceKind,
  type ServiceManifest,
  TAG_NAME_PATTERN,
  TAGS_MAX,
} from "@holdfast/protocol";

import { declaredScheduleProblem } from "../schedules/schedule-validation.ts";
import { incompatibleError } from "./discovery-errors.ts";

const SERVICES_MAX = 1_000;
const HANDLERS_MAX = 1_000;
const DISPLAY_LENGTH = 100;
/** The oldest Node version that the SDK supports. On older versions the SDK would hang instead of failing. */
const NODE_MAJOR_MIN = 20;

const OWN_TRANSPORTS: ReadonlySet<unknown> = new Set(["native", "in-process", "request-response"]);

const HANDLER_KINDS: Readonly<Record<ServiceKind, readonly HandlerKind[]>> = {
  service: ["plain"],
  object: ["exclusive", "shared"],
  workflow: ["run", "shared"],
};

export type JsonObject = Readonly<Record<string, unknown>>;

/**
 * Returns a truncated form of an unexpected value for error messages. Does not call `toString`, which untrusted objects may
 * override.
 */
export function formatBadValue(value: unknown): string {
  const text = typeof value === "string" ? value : (JSON.stringify(value) ?? "undefined");
  return text.slice(0, DISPLAY_LENGTH);
}

/** Validates a manifest. Also used for in-process endpoints. */
export function checkManifest(url: string, value: unknown): EndpointManifest {
  const problem = manifestProblem(value);
  if (problem !== undefined) throw incompatibleError(url, problem);
  const manifest = value as EndpointManifest;
  checkRuntime(url, manifest.runtime);
  return manifest;
}

function checkRuntime(url: string, runtime: string): void {
  const match = /^node\/(\d+)\./.exec(runtime);
  if (match === null || Number(match[1]) >= NODE_MAJOR_MIN) return;
  throw new HoldfastError("runtime-unsupported", {
    url,
    runtime,
    required: `Node ${NODE_MAJOR_MIN} or newer`,
  });
}

function manifestProblem(value: unknown): string | undefined {
  if (!isJsonObject(value)) return "its manifest is not an object";
  for (const field of ["sdk", "runtime"]) {
    if (typeof value[field] !== "string") return `"${field}" in its manifest must be a string`;
  }
  if (value["release"] !== undefined && !isReleaseName(value["release"]))
    return `its manifest has an invalid "release": ${RELEASE_NAME_RULE_TEXT}`;
  if (value["exactIntegers"] !== undefined && value["exactIntegers"] !== true)
    return '"exactIntegers" in its manifest must be true or absent';
  if (!Array.isArray(value["wires"]) || value["wires"].length === 0)
    return 'its manifest does not list any "wires"';
  const speaksRestate = isJsonObject(value["restate"]) && value["wires"].includes("restate");
  if (!speaksRestate && !value["wires"].some((transport) => OWN_TRANSPORTS.has(transport))) {
    return `it offers the transports ${formatBadValue(value["wires"])}, but this version supports only "native" and "request-response"`;
  }
  const { state = {} } = value;
  if (!isJsonObject(state) || !Object.values(state).every(isJsonObject))
    return '"state" in its manifest must map service names to objects';
  const services: unknown = value["services"];
  if (!Array.isArray(services) || services.length === 0) return "its manifest has no services";
  if (services.length > SERVICES_MAX)
    return `it has ${services.length} services; the limit is ${SERVICES_MAX}`;
  const names = new Set<string>();
  for (const service of services) {
    const problem = serviceProblem(service);
    if (problem !== undefined) return problem;
    const { name } = service as ServiceManifest;
    if (names.has(name)) return `service "${name}" is defined twice`;
    names.add(name);
  }
  return undefined;
}

function serviceProblem(service: unknown): string | undefined {
  if (!isJsonObject(service)) return "a service entry is not a JSON object";
  const { name, kind, handlers } = service;
  if (typeof name !== "string" || !SERVICE_NAME_PATTERN.test(name))
    return `"${formatBadValue(name)}" is not a valid service name`;
  if (isReservedName(name)) return `the service name "${name}" is reserved`;
  if (kind !== "service" && kind !== "object" && kind !== "workflow") {
    return `service "${name}" has the unknown kind "${formatBadValue(kind)}"`;
  }
  if (!Array.isArray(handlers) || handlers.length === 0) return `service "${name}" has no handlers`;
  if (handlers.length > HANDLERS_MAX)
    return `service "${name}" has ${handlers.length} handlers; the limit is ${HANDLERS_MAX}`;
  const names = new Set<string>();
  for (const handler of handlers) {
    const problem = handlerProblem(name, kind, handler);
    if (problem !== undefined) return problem;
    const handlerName = (handler as HandlerManifest).name;
    if (names.has(handlerName)) return `handler "${name}/${handlerName}" is defined twice`;
    names.add(handlerName);
  }
  const runs = handlers.filter((handler: HandlerManifest) => handler.kind === "run").length;
  if (kind === "workflow" && runs !== 1)
    return `workflow "${name}" must have exactly one handler of kind "run", not ${runs}`;
  return optionsProblem(`service "${name}"`, service, "service");
}

function handlerProblem(service: string, kind: ServiceKind, handler: unknown): string | undefined {
  if (!isJsonObject(handler)) return `a handler entry of "${service}" is not a JSON object`;
  const { name } = handler;
  if (typeof name !== "string" || !HANDLER_NAME_PATTERN.test(name)) {
    return `"${formatBadValue(name)}" in service "${service}" is not a valid handler name`;
  }
  if (!HANDLER_KINDS[kind].includes(handler["kind"] as HandlerKind)) {
    return `handler "${service}/${name}" has the kind "${formatBadValue(handler["kind"])}", which is not valid for this ${kind}`;
  }
  const { since = [] } = handler;
  if (!Array.isArray(since) || since.some((each) => typeof each !== "string"))
    return `"since" of handler "${service}/${name}" must be a list of names`;
  const owner = `handler "${service}/${name}"`;
  return (
    tagsProblem(owner, handler["tags"]) ??
    webhookProblem(owner, handler) ??
    subscriptionProblem(owner, handler) ??
    formerNamesProblem(owner, handler) ??
    onFailureProblem(owner, handler) ??
    optionsProblem(owner, handler, "handler") ??
    declaredScheduleProblem(service, name, handler["kind"] as HandlerKind, handler["schedules"]) ??
    encodedInputsProblem(owner, handler)
  );
}

/** Operators see `input`, so the text that the runs receive must have the same value. The schedules are already valid. */
function encodedInputsProblem(owner: string, { schedules, certain }: JsonObject): string | undefined {
  // The handler for a former name has the same `certain`, but no schedules.
  if (schedules === undefined || !isJsonObject(certain)) return undefined;
  const { encodedScheduleInputs = [] } = certain;
  const matches = (text: unknown, index: number): boolean => {
    try {
      const input = (schedules as readonly DeclaredSchedule[])[index]?.input;
      return text === null || (typeof text === "string" && isSameJson(JSON.parse(text), input));
    } catch {
      return false; // The text is not JSON.
    }
  };
  if (Array.isArray(encodedScheduleInputs) && encodedScheduleInputs.every(matches)) return undefined;
  return `certain.encodedScheduleInputs of ${owner} must list the input of each schedule as JSON text, or null`;
}

function webhookProblem(owner: string, handler: JsonObject): string | undefined {
  const flag = ["isRaw", "verifies", "queuesUnverified"].find(
    (name) => handler[name] !== undefined && handler[name] !== true,
  );
  if (flag !== undefined) return `${flag} of ${owner} must be true or absent`;
  const { secretHeaders = [] } = handler;
  if (Array.isArray(secretHeaders) && secretHeaders.every(isManifestHeaderName)) return undefined;
  return `secretHeaders of ${owner} must be a list of lowercase header names`;
}

function subscriptionProblem(
  owner: string,
  { on = [], cancelOn = [], batch, kind }: JsonObject,
): string | undefined {
  for (const [option, names] of Object.entries({ on, cancelOn }))
    if (
      !Array.isArray(names) ||
      names.some((name) => typeof name !== "string" || !EVENT_NAME_PATTERN.test(name))
    )
      return `"${option}" of ${owner} must be a list of event names`;
  if (kind === "run" && (on as string[]).some((name) => (cancelOn as string[]).includes(name)))
    return `${owner} has the same event in "on" and "cancelOn", but a workflow runs once per key. Use a service or an object`;
  if (batch === undefined) return undefined;
  const { size, withinMs } = isJsonObject(batch) ? batch : {};
  const isCount = (value: unknown, min: number, max: number): boolean =>
    Number.isInteger(value) && (value as number) >= min && (value as number) <= max;
  if (
    kind !== "run" &&
    isCount(size, 1, EVENT_BATCH_SIZE_MAX) &&
    isCount(withinMs, 0, Number.MAX_SAFE_INTEGER)
  )
    return undefined;
  return `${owner} has the invalid batch ${formatBadValue(batch)}`;
}

function formerNamesProblem(owner: string, { renamedFrom = [] }: JsonObject): string | undefined {
  const isName = (name: unknown): boolean => {
    const [service = "", handler = "", ...rest] = typeof name === "string" ? name.split("/") : [];
    return SERVICE_NAME_PATTERN.test(service) && HANDLER_NAME_PATTERN.test(handler) && rest.length === 0;
  };
  if (Array.isArray(renamedFrom) && renamedFrom.length <= FORMER_NAMES_MAX && renamedFrom.every(isName))
    return undefined;
  return `"renamedFrom" of ${owner} must be a list of at most ${FORMER_NAMES_MAX} names such as "service/handler"`;
}

function onFailureProblem(owner: string, { onFailure }: JsonObject): string | undefined {
  if (onFailure === undefined) return undefined;
  const { service, handler, kind } = isJsonObject(onFailure) ? onFailure : {};
  const isKind = kind === "plain" || kind === "exclusive" || kind === "shared";
  if (isKind && typeof service === "string" && typeof handler === "string") return undefined;
  return `${owner} has the invalid onFailure ${formatBadValue(onFailure)}`;
}

function tagsProblem(owner: string, tags: unknown): string | undefined {
  if (tags === undefined) return undefined;
  if (!isJsonObject(tags) || Object.keys(tags).length > TAGS_MAX)
    return `the tags of ${owner} must be an object with at most ${TAGS_MAX} names`;
  const isPath = (path: unknown): boolean => typeof path === "string" && parseJsonPath(path) !== undefined;
  const invalid = Object.entries(tags).find(
    ([name, path]) => !TAG_NAME_PATTERN.test(name) || !(path === null || isPath(path)),
  );
  return invalid === undefined ? undefined : `${owner} has the invalid tag ${formatBadValue(invalid)}`;
}

function optionsProblem(
  owner: string,
  options: JsonObject,
  level: "service" | "handler",
): string | undefined {
  for (const { field, rule } of manifestOptions(level)) {
    const value = options[field];
    if (value === undefined || rule === undefined || rule.accepts(value)) continue;
    const rejected = rule.showsValue === true ? `, not ${formatBadValue(value)}` : "";
    return `${field} of ${owner} must be ${rule.expected}${rejected}`;
  }
  return retryProblem(owner, options["retryPolicy"]);
}

function retryProblem(owner: string, policy: unknown): string | undefined {
  if (policy === undefined) return undefined;
  if (!isJsonObject(policy)) return `retryPolicy of ${owner} must be an object`;
  for (const name of ["initialIntervalMs", "maxIntervalMs", "factor", "maxAttempts"]) {
    const value = policy[name];
    if (value !== undefined && !(typeof value === "number" && Number.isFinite(value) && value >= 0)) {
      return `retryPolicy.${name} of ${owner} must be a non-negative number`;
    }
  }
  const last = policy["onMaxAttempts"];
  if (last !== undefined && last !== "pause" && last !== "kill")
    return `retryPolicy.onMaxAttempts of ${owner} must be "pause" or "kill"`;
  return undefined;
}
