import { z } from "zod";

import { isRecordLike } from "../../model/as-record.ts";
import { jsonLimitError } from "../../model/json-errors.ts";
import type { IgnoredInputListener } from "./ignored-input.ts";
import { ApiError } from "./problem-details.ts";
import type { ApiRoute } from "./route.ts";

/** The size limit of a body that is read into memory. Variables are the largest bodies in practice. */
const BODY_BYTES_MAX = 1024 * 1024;

/** Reads and validates a request's query and body. Without `onIgnored`, the body of a route that has none is not read. */
export async function readRouteInput<Body>(
  {
    query,
    body,
    bodyField,
  }: Pick<ApiRoute, "query" | "bodyField"> & { readonly body?: z.ZodType<Body> | "bytes" },
  request: Request,
  onIgnored?: IgnoredInputListener,
): Promise<{ readonly query: unknown; readonly body: Body | undefined }> {
  const parameters = Object.fromEntries(new URL(request.url).searchParams);
  const validQuery = query === undefined ? {} : validateApiInput(query, parameters);
  let unused: readonly string[] = [];
  const onUnused = (text: string): void => void (unused = fieldNames(text));
  let validBody: Body | undefined;
  if (body === undefined) {
    if (onIgnored !== undefined) await readText(request, undefined, onUnused);
  } else if (body !== "bytes") {
    const fields = await readRouteJsonBody(request, bodyField, onUnused);
    validBody = validateApiInput(body, fields);
    if (body instanceof z.ZodObject) unused = [...unused, ...droppedNames(fields, validBody)];
  }
  onIgnored?.([...droppedNames(parameters, validQuery), ...unused]);
  return { query: validQuery, body: validBody };
}

function droppedNames(input: unknown, valid: unknown): readonly string[] {
  return isRecordLike(input) && isRecordLike(valid)
    ? Object.keys(input).filter((name) => !Object.hasOwn(valid, name))
    : [];
}

/** Returns nothing unless the text is a JSON object. */
function fieldNames(text: string): readonly string[] {
  try {
    return jsonLimitError(text) === undefined ? droppedNames(JSON.parse(text), {}) : [];
  } catch {
    return [];
  }
}

export function validateApiInput<Value>(schema: z.ZodType<Value>, value: unknown): Value {
  const { success, data, error } = schema.safeParse(value);
  if (success) return data;
  const [issue] = error.issues;
  const path = issue?.path.join(".") ?? "";
  const reason = issue?.message ?? error.message;
  throw new ApiError(400, "invalid", path === "" ? reason : `Invalid value for "${path}". ${reason}`, {
    hint: "GET /v1/openapi.json describes the format of each request.",
  });
}

/**
 * Reads and parses a JSON body. An empty body is treated as an empty object. If `field` is given, so is any body that does
 * not contain that text.
 */
export async function readRouteJsonBody(
  request: Request,
  field = "",
  onUnused?: (text: string) => void,
): Promise<unknown> {
  const text = await readText(request, field, onUnused);
  if (text.trim() === "") return {};
  const exceeded = jsonLimitError(text);
  if (exceeded !== undefined) throw new ApiError(400, "invalid", exceeded);
  try {
    return JSON.parse(text) as unknown;
  } catch {
    throw new ApiError(400, "invalid", "The request body is not valid JSON.");
  }
}

/** Reads a raw body. A body that declares an excessive length is rejected before it is read. */
export async function readRouteBytes(
  headers: Headers,
  body: ReadableStream<Uint8Array> | null,
): Promise<Uint8Array> {
  if (Number(headers.get("content-length")) > BODY_BYTES_MAX) throw tooLargeError();
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of body ?? []) {
    bytes += chunk.length;
    if (bytes > BODY_BYTES_MAX) throw tooLargeError();
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

function tooLargeError(): ApiError {
  return new ApiError(413, "too_large", `The request body is larger than ${BODY_BYTES_MAX} bytes.`);
}

/** Returns the body if it contains `field`. Otherwise passes the body's start to `onUnused`, and returns an empty string. */
async function readText(
  { body }: Request,
  field: string | undefined,
  onUnused?: (text: string) => void,
): Promise<string> {
  const decoder = new TextDecoder();
  let text = "";
  let bytes = 0;
  let hasField = false;
  /** The last chunk, preceded by enough text to find a field name that spans chunks. */
  let recent = "";
  for await (const chunk of body ?? []) {
    const part = decoder.decode(chunk, { stream: true });
    if (!hasField && field !== undefined) {
      recent = recent.slice(-field.length) + part;
      hasField = recent.includes(field);
    }
    bytes += chunk.length;
    if (bytes <= BODY_BYTES_MAX) text += part;
    else if (hasField) throw tooLargeError();
  }
  if (!hasField) onUnused?.(text);
  return hasField ? text + decoder.decode() : "";
}
