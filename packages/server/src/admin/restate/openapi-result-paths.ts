/** The paths that every service's OpenAPI document has for fetching invocation results, by id or by target. */

import { ERROR_REFERENCE, jsonContent } from "./openapi-schemas.ts";
const UNFINISHED = { $ref: "#/components/responses/unfinished" };
const RESULT = { description: "The handler's result." };

const text = { type: "string" };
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
      "200": { description: "The status of the invocation.", content: jsonContent("InvocationStatus") },
    },
  },
};

export const RESULT_PATHS: Readonly<Record<string, object>> = Object.fromEntries(
  Object.entries(OPERATIONS).flatMap(([segment, { id, summary, responses }]): Array<[string, object]> => {
    const about = { summary, tags: ["invocations"], responses: { ...responses, default: ERROR_REFERENCE } };
    const requestBody = { required: true, content: jsonContent("InvocationTarget") };
    return [
      [`/restate/${segment}/{invocationId}`, { get: { operationId: id, ...about, parameters: [ID] } }],
      [`/restate/${segment}`, { post: { operationId: `${id}ByTarget`, ...about, requestBody } }],
    ];
  }),
);

export const RESULT_SCHEMAS = {
  InvocationTarget: {
    oneOf: [
      target("invocation", ["invocationId"]),
      target("workflow", ["workflowName", "workflowKey"], ["scope"]),
      target("idempotentInvocation", ["service", "handler", "idempotencyKey"], ["key", "scope"]),
    ],
  },
  InvocationStatus: {
    type: "object",
    required: ["stage"],
    properties: {
      stage: { type: "string", enum: ["created", "started", "completed"] },
      error: { $ref: "#/components/schemas/Error" },
    },
  },
};

function target(name: string, required: readonly string[], optional: readonly string[] = []): object {
  const fields = [...required, ...optional].map((field) => [field, text] as const);
  return {
    type: "object",
    required: ["target", ...required],
    properties: { target: { type: "string", enum: [name] }, ...Object.fromEntries(fields) },
  };
}
