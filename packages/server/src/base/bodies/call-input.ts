/** Converts the body of a call to the input of its record. */

import { digestInput, type InputDigestOptions, type InputDigest, type Tables } from "@holdfast/engine";
import { encodeMessage, MessageType, type InputCommand } from "@holdfast/protocol";

import type { TaskBody } from "../http/chunked-body.ts";
import { checkInput, type InputCheckSpec } from "./input-check.ts";

export type BodyValidationOptions = InputCheckSpec & {
  readonly contentType: string | undefined;
  readonly depthMax: number;
};

export type CallBodyParseOptions = {
  /** Undefined if the handler validates the body itself. */
  readonly check: BodyValidationOptions | undefined;
  /** If true, the body is stored as a bytes value. */
  readonly isRaw?: boolean;
  readonly headers: InputCommand["headers"];
  /** Undefined for a small body, from which the state machine derives only what it needs. */
  readonly digest: InputDigestOptions | undefined;
};

export type PreparedCallInput = { readonly input: Uint8Array; readonly digest: InputDigest | undefined };

/** Validation against a schema takes about this many times as long as parsing. */
export const SCHEMA_VALIDATION_COST_FACTOR = 8;

/** Returns the cost of a check, for `BodyTaskDispatcher.run`. */
export function validationCost({ length }: TaskBody, check: BodyValidationOptions | undefined): number {
  return check?.certain?.schema === undefined ? length : SCHEMA_VALIDATION_COST_FACTOR * length;
}

export function checkValue(body: Uint8Array, check: BodyValidationOptions): void {
  checkInput(body, check.contentType, check, check.depthMax);
}

export function prepareInput(
  body: Uint8Array,
  { check, isRaw, headers, digest }: CallBodyParseOptions,
): PreparedCallInput {
  if (check !== undefined) checkValue(body, check);
  const value = isRaw === true ? bytesValue(body) : body;
  return {
    input: encodeMessage({ type: MessageType.Input, headers, value }),
    digest: digest === undefined ? undefined : digestInput(value, digest),
  };
}

/** Has the same result as `encodeValue` for a Uint8Array, but uses Node's faster Base64 encoder. */
function bytesValue({ buffer, byteOffset, byteLength }: Uint8Array): Uint8Array {
  return Buffer.from(
    `{"$bytes":"${Buffer.from(buffer, byteOffset, byteLength).toString("base64")}"}`,
    "latin1",
  );
}

export function inputDigestOptions(
  tables: Tables,
  { service, handler }: { readonly service: string; readonly handler: string },
  idempotencyKey: string | undefined,
): InputDigestOptions {
  const paths = tables.service(service)?.tagSources.get(handler)?.paths;
  return { hasIdempotencyKey: idempotencyKey !== undefined, tagPaths: [...(paths?.values() ?? [])] };
}
