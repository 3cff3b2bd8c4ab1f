import { toRawBytes } from "@holdfast/protocol";

import type { StandardSchema } from "../standard-schema.ts";

/** A global symbol, because a library may depend on its own copy of the SDK. */
const RAW = Symbol.for("holdfast.raw");

/** Forms and API documents offer a text field. */
const jsonSchema = (): object => ({ type: "string" });

const props = {
  version: 1,
  vendor: "holdfast",
  jsonSchema: { input: jsonSchema, output: jsonSchema },
  validate(input: unknown): unknown {
    const value = toRawBytes(input);
    return value === undefined ? { issues: [{ message: "expected bytes or a string" }] } : { value };
  },
};

/**
 * As a handler's `input`, passes the request body to the handler as bytes, with any content type. Typed callers pass bytes or
 * a string, which is encoded as UTF-8.
 *
 * @example handler({ input: raw }, async (ctx, body) => new URLSearchParams(new TextDecoder().decode(body)).get("name"))
 */
export const raw: StandardSchema<Uint8Array | string, Uint8Array> = Object.assign(
  { "~standard": props },
  { [RAW]: true },
);

export function isRawSchema(schema: StandardSchema | undefined): boolean {
  return schema !== undefined && RAW in schema;
}
