/** Converts deployments, services and handlers to the responses of Restate's admin API. `RESTATE_OPENAPI_SCHEMAS` describes them. */

import type { DeploymentRow, HandlerSettings, ServiceEntry, Tables } from "@holdfast/engine";
import {
  type EndpointManifest,
  formatDuration,
  UNLIMITED,
  type HandlerKind,
  type HandlerManifest,
  type RetryPolicy,
  type ServiceKind,
  type ServiceManifest,
} from "@holdfast/protocol";

import { toIso } from "../../../base/index.ts";

const SERVICE_TYPES = {
  service: "Service",
  object: "VirtualObject",
  workflow: "Workflow",
} as const satisfies Record<ServiceKind, string>;

/** Restate's handler types. Handlers of plain services have no type. */
const HANDLER_TYPES = {
  plain: undefined,
  exclusive: "Exclusive",
  shared: "Shared",
  run: "Workflow",
} as const satisfies Record<HandlerKind, string | undefined>;

export function restateServiceType(kind: ServiceKind): string {
  return SERVICE_TYPES[kind];
}

export type ServiceRevision = Pick<ServiceEntry, "manifest" | "deployment" | "revision" | "usesRestateSdk">;

/** Converts one revision of a service, not necessarily the newest. */
export function toRestateService(
  tables: Tables,
  row: ServiceRevision,
): Readonly<Record<string, unknown>> & { readonly handlers: readonly object[] } {
  const { manifest, deployment, revision } = row;
  const run = manifest.handlers.find(({ kind }) => kind === "run");
  return {
    ...described(manifest, manifest.ingressPrivate !== true),
    ty: SERVICE_TYPES[manifest.kind],
    handlers: manifest.handlers
      .toSorted((a, b) => (a.name < b.name ? -1 : 1))
      .map((handler) => toRestateHandler(tables, row, handler)),
    deployment_id: deployment,
    revision,
    ...options(tables.settingsOf(manifest, run), run !== undefined),
  };
}

export function toRestateHandler(
  tables: Tables,
  { manifest, usesRestateSdk }: Pick<ServiceEntry, "manifest" | "usesRestateSdk">,
  handler: HandlerManifest,
): object {
  const settings = tables.settingsOf(manifest, handler);
  const ty = HANDLER_TYPES[handler.kind];
  const { inputRule, outputRule } = handler;
  const inputSchema = handler.inputSchema ?? inputRule?.jsonSchema;
  const outputSchema = handler.outputSchema ?? outputRule?.jsonSchema;
  return {
    ...described(handler, !settings.ingressPrivate),
    ...(ty === undefined ? {} : { ty }),
    input_description: inputDescription(usesRestateSdk, handler),
    output_description: outputDescription(usesRestateSdk, handler),
    ...(inputSchema === undefined ? {} : { input_json_schema: inputSchema }),
    ...(outputSchema === undefined ? {} : { output_json_schema: outputSchema }),
    ...options(settings, handler.kind === "run"),
  };
}

/** Returns a human-readable description of the input that a handler accepts. */
function inputDescription(
  usesRestateSdk: boolean,
  { inputRule, inputSchema, isRaw }: HandlerManifest,
): string {
  if (isRaw === true) return "anything";
  if (!usesRestateSdk) return inputSchema === undefined ? "JSON or nothing" : "JSON that matches its schema";
  if (inputRule === undefined) return "anything";
  const { isRequired = false, contentType } = inputRule;
  const something = contentType === undefined ? "anything" : `a body of content-type ${contentType}`;
  return isRequired || contentType === undefined ? something : `${something}, or nothing`;
}

function outputDescription(usesRestateSdk: boolean, { outputRule, outputSchema }: HandlerManifest): string {
  if (!usesRestateSdk) return outputSchema === undefined ? "JSON or nothing" : "JSON that matches its schema";
  const contentType = outputRule?.contentType;
  return contentType === undefined ? "anything" : `a body of content-type ${contentType}`;
}

function described(manifest: ServiceManifest | HandlerManifest, isPublic: boolean): object {
  const { name, documentation, metadata } = manifest;
  return {
    name,
    public: isPublic,
    ...(documentation === undefined ? {} : { documentation }),
    ...(metadata === undefined ? {} : { metadata }),
  };
}

function options(settings: HandlerSettings, runsOnce: boolean): object {
  return {
    idempotency_retention: restateDuration(settings.idempotencyRetentionMs),
    ...(runsOnce ? { workflow_completion_retention: restateDuration(settings.workflowRetentionMs) } : {}),
    journal_retention: restateDuration(settings.journalRetentionMs),
    inactivity_timeout: restateDuration(settings.inactivityTimeoutMs),
    abort_timeout: restateDuration(settings.abortTimeoutMs),
    enable_lazy_state: settings.lazyState,
    state_preload_policy: settings.lazyState ? { Partial: [] } : "All",
    retry_policy: retryPolicy(settings.retryPolicy),
  };
}

function retryPolicy(policy: RetryPolicy): object {
  return {
    initial_interval: restateDuration(policy.initialIntervalMs),
    exponentiation_factor: policy.factor,
    ...(policy.maxAttempts < UNLIMITED ? { max_attempts: policy.maxAttempts } : {}),
    max_interval: restateDuration(policy.maxIntervalMs),
    on_max_attempts: policy.onMaxAttempts === "pause" ? "Pause" : "Kill",
  };
}

/** Formats a duration as Restate does, with "0s" for zero. */
function restateDuration(ms: number): string {
  return ms === 0 ? "0s" : formatDuration(ms);
}

/** Header values are hidden, because they may be credentials. */
const HIDDEN = "(hidden)";
/** The version of the native protocol, for deployments that use it. */
const NATIVE_VERSION = 1;

export function toRestateDeployment(row: Readonly<DeploymentRow>): object {
  const { manifest } = row;
  const isRequestResponse =
    manifest.restate?.mode === "request-response" || manifest.wires[0] === "request-response";
  const headers = Object.keys(row.headers).map((name) => [name, HIDDEN] as const);
  return {
    // "http" covers all deployments with an address, including serverless functions.
    type: "http",
    id: row.id,
    uri: row.url,
    protocol_type: isRequestResponse ? "RequestResponse" : "BidiStream",
    http_version: (manifest.restate ?? manifest).http === "2" ? "HTTP/2.0" : "HTTP/1.1",
    ...(headers.length === 0 ? {} : { additional_headers: Object.fromEntries(headers) }),
    ...(Object.keys(row.metadata).length === 0 ? {} : { metadata: row.metadata }),
    created_at: toIso(row.createdAt).replace(/Z$/, "000000Z"),
    ...protocolVersionRange(manifest),
    sdk_version: manifest.sdk,
    services: manifest.services.map(({ name }) => ({ name, revision: row.revisions[name] ?? 0 })),
  };
}

export function protocolVersionRange({
  restate,
}: EndpointManifest): Record<"min_protocol_version" | "max_protocol_version", number> {
  return {
    min_protocol_version: restate?.minProtocolVersion ?? NATIVE_VERSION,
    max_protocol_version: restate?.maxProtocolVersion ?? NATIVE_VERSION,
  };
}
