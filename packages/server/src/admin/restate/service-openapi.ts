/**
 * Generates the OpenAPI document of a service, for client generators and API browsers. Paths and operation names match
 * Restate's, so that a regenerated client has the same functions.
 */

import type { HandlerManifest } from "@holdfast/protocol";

import type { ServiceRevision } from "../operations/restate-views/service-view.ts";
import {
  ERROR_REF,
  instant,
  openApiJsonBody,
  object,
  oneOf,
  ref,
  stringMap,
  text,
} from "./openapi-schemas.ts";

// The paths that every service's OpenAPI document has for fetching invocation results, by id or by target.
const UNFINISHED = { $ref: "#/components/responses/unfinished" };
const RESULT = { description: "The handler's result." };

const ID = { name: "invocationId", in: "path", required: true, schema: text };

/** The operations, keyed by the path segment after `/restate`. */
const OPERATIONS = {
  attach: {
    id: "attachInvocation",
    summary: "Wait for the result of an invocation",
    responses: { "200": RESULT },
  },
  output: {
    id: "getInvocationOutput",
    summary: "Get the result of an invocation, if it has completed",
    responses: { "200": RESULT, "470": UNFINISHED },
  },
  status: {
    id: "getInvocationStatus",
    summary: "Get the status of an invocation",
    responses: {
      "200": { description: "The status of the invocation.", content: openApiJsonBody("InvocationStatus") },
    },
  },
};

const RESULT_PATHS: Readonly<Record<string, object>> = Object.fromEntries(
  Object.entries(OPERATIONS).flatMap(([segment, { id, summary, responses }]): Array<[string, object]> => {
    const about = { summary, tags: ["invocations"], responses: { ...responses, default: ERROR_REF } };
    const requestBody = { required: true, content: openApiJsonBody("InvocationTarget") };
    return [
      [`/restate/${segment}/{invocationId}`, { get: { operationId: id, ...about, parameters: [ID] } }],
      [`/restate/${segment}`, { post: { operationId: `${id}ByTarget`, ...about, requestBody } }],
    ];
  }),
);

const RESULT_SCHEMAS = {
  InvocationTarget: {
    oneOf: [
      target("invocation", ["invocationId"]),
      target("workflow", ["workflowName", "workflowKey"], ["scope"]),
      target("idempotentInvocation", ["service", "handler", "idempotencyKey"], ["key", "scope"]),
    ],
  },
  InvocationStatus: object({ stage: oneOf("created", "started", "completed") }, { error: ref("Error") }),
};

function target(name: string, required: readonly string[], optional: readonly string[] = []): object {
  const strings = (names: readonly string[]) => Object.fromEntries(names.map((field) => [field, text]));
  return object({ target: oneOf(name), ...strings(required) }, strings(optional));
}

type Operation = {
  readonly operationId: string;
  readonly summary: string;
  readonly description?: string;
  readonly tags: readonly string[];
  readonly parameters: readonly unknown[];
  readonly responses: Readonly<Record<string, unknown>>;
};

const JSON_TYPE = "application/json";
const ANY_TYPE = "*/*";

const IDEMPOTENCY_KEY = { $ref: "#/components/parameters/idempotencyKey" };
const IDEMPOTENCY_KEY_IN_PATH = { $ref: "#/components/parameters/idempotencyKeyInPath" };
const KEY = { $ref: "#/components/parameters/key" };
const SCOPE = { $ref: "#/components/parameters/scope" };
const LIMIT_KEY = { $ref: "#/components/parameters/limitKey" };
const DELAY = { $ref: "#/components/parameters/delay" };

export function serviceOpenApi(row: ServiceRevision, ingressUrl: string): object {
  const { name, documentation, handlers, ingressPrivate = false } = row.manifest;
  const open = handlers.filter((handler) => !(handler.ingressPrivate ?? ingressPrivate));
  return {
    openapi: "3.1.0",
    info: {
      title: name,
      version: String(row.revision),
      ...(documentation === undefined ? {} : { description: documentation }),
    },
    servers: [{ url: ingressUrl }],
    paths: { ...Object.fromEntries(open.flatMap((handler) => pathsOf(row, handler))), ...RESULT_PATHS },
    components: COMPONENTS,
  };
}

type Path = readonly [path: string, operations: Readonly<Record<string, Operation>>];

function pathsOf(row: ServiceRevision, handler: HandlerManifest): Path[] {
  const { name, kind } = row.manifest;
  const service = kind === "service" ? name : `${name}/{key}`;
  const target = `${service}/${handler.name}`;
  const [call, send] = [callOf(row, handler), sendOf(row, handler)];
  const calls: Path[] = [
    [`/restate/call/${target}`, { post: call }],
    [`/restate/send/${target}`, { post: send }],
    [`/restate/scope/{scope}/call/${target}`, { post: scoped(call) }],
    [`/restate/scope/{scope}/send/${target}`, { post: scoped(send) }],
  ];
  // Of a workflow's handlers, only `run` gets result paths. The server also serves the results of the others, but Restate's
  // clients do not request them.
  if (kind === "workflow" && handler.kind !== "run") return calls;
  const run =
    kind === "workflow" ? `/restate/workflow/${service}` : `/restate/invocation/${target}/{idempotencyKey}`;
  return [
    ...calls,
    [`${run}/attach`, { get: resultOf(row, handler, "Attach") }],
    [`${run}/output`, { get: resultOf(row, handler, "Output") }],
  ];
}

function callOf(row: ServiceRevision, handler: HandlerManifest): Operation {
  return {
    ...aboutOf(row, handler, "", `Call ${handler.name} and wait for its result`),
    parameters: parametersOf(row, handler),
    ...requestOf(row, handler),
    responses: { "200": outputOf(row, handler), default: ERROR_REF },
  };
}

function sendOf(row: ServiceRevision, handler: HandlerManifest): Operation {
  const content = openApiJsonBody("Sent");
  return {
    ...aboutOf(row, handler, "Send", `Call ${handler.name} without waiting for its result`),
    parameters: [...parametersOf(row, handler), DELAY],
    ...requestOf(row, handler),
    responses: {
      "202": { description: "The call was accepted, or had already been accepted.", content },
      default: ERROR_REF,
    },
  };
}

function scoped(operation: Operation): Operation {
  return {
    ...operation,
    operationId: `${operation.operationId}Scoped`,
    summary: `${operation.summary}, within a scope`,
    parameters: [SCOPE, ...operation.parameters, LIMIT_KEY],
  };
}

function resultOf(row: ServiceRevision, handler: HandlerManifest, mode: "Attach" | "Output"): Operation {
  const { kind } = row.manifest;
  const summary =
    mode === "Attach"
      ? `Wait for the result of ${handler.name}`
      : `Get the result of ${handler.name}, if it has completed`;
  return {
    ...aboutOf(row, handler, mode, summary),
    parameters: [
      ...(kind === "service" ? [] : [KEY]),
      ...(kind === "workflow" ? [] : [IDEMPOTENCY_KEY_IN_PATH]),
    ],
    responses: {
      "200": outputOf(row, handler),
      ...(mode === "Output" ? { "470": UNFINISHED } : {}),
      default: ERROR_REF,
    },
  };
}

function aboutOf(
  { manifest }: ServiceRevision,
  { name, documentation }: HandlerManifest,
  suffix: string,
  summary: string,
): Omit<Operation, "parameters" | "responses"> {
  return {
    operationId: `${name}${suffix}`,
    summary,
    ...(documentation === undefined ? {} : { description: documentation }),
    tags: [manifest.name],
  };
}

/** `run` takes no idempotency key, because a workflow runs once per key. */
function parametersOf({ manifest }: ServiceRevision, { kind }: HandlerManifest): unknown[] {
  return [...(manifest.kind === "service" ? [] : [KEY]), ...(kind === "run" ? [] : [IDEMPOTENCY_KEY])];
}

function requestOf({ usesRestateSdk }: ServiceRevision, handler: HandlerManifest): object {
  const { inputRule, inputSchema } = handler;
  const contentType =
    usesRestateSdk || handler.isRaw === true ? (inputRule?.contentType ?? ANY_TYPE) : JSON_TYPE;
  const content = { [contentType]: { schema: schemaOf(inputSchema ?? inputRule?.jsonSchema) } };
  return { requestBody: { required: inputRule?.isRequired ?? false, content } };
}

function outputOf({ usesRestateSdk }: ServiceRevision, { outputRule, outputSchema }: HandlerManifest) {
  const contentType = usesRestateSdk ? outputRule?.contentType : JSON_TYPE;
  if (contentType === undefined) return RESULT;
  const content = { [contentType]: { schema: schemaOf(outputSchema ?? outputRule?.jsonSchema) } };
  return { ...RESULT, content };
}

/**
 * Returns the schema unchanged, without converting its JSON Schema dialect. A value that is not a schema becomes the empty
 * schema.
 */
function schemaOf(schema: unknown): unknown {
  return typeof schema === "object" && schema !== null ? schema : {};
}

const ERROR_RESPONSE = {
  description: "The request was rejected, or the handler failed.",
  content: openApiJsonBody("Error"),
};

function parameter(name: string, location: "path" | "header" | "query", description: string): object {
  return { name, in: location, required: location === "path", description, schema: text };
}

const COMPONENTS = {
  parameters: {
    key: { name: "key", in: "path", required: true, schema: text },
    idempotencyKey: parameter(
      "idempotency-key",
      "header",
      "The call runs once per key. A repeated request returns the result of the first.",
    ),
    idempotencyKeyInPath: parameter("idempotencyKey", "path", "The idempotency key of the original call."),
    scope: parameter("scope", "path", "The scope of the call, to which concurrency limits apply."),
    limitKey: parameter(
      "x-restate-limit-key",
      "header",
      "Subdivides the scope for limits. Has the form a or a/b.",
    ),
    delay: parameter("delay", "query", "The delay before the call starts, such as 90s, 1h30m or PT1H30M."),
  },
  responses: {
    error: ERROR_RESPONSE,
    unfinished: { ...ERROR_RESPONSE, description: "The invocation has not completed yet." },
  },
  schemas: {
    ...RESULT_SCHEMAS,
    Error: object({ code: { type: "integer" }, message: text }, { metadata: stringMap }),
    Sent: object(
      { invocationId: text, status: oneOf("Accepted", "PreviouslyAccepted") },
      { executionTime: instant },
    ),
  },
};
