/** Reads and validates the input and output rules that a Restate SDK handler declares. The ingress applies them. */

import { validateHeaderValue } from "node:http";

import { type HandlerInputSpec, isJsonObject, type HandlerOutputSpec } from "@holdfast/protocol";

import { formatBadValue, type JsonObject } from "../manifest-check.ts";

/** Type and subtype, either of which may be a wildcard, with optional parameters. */
const MEDIA_RANGE = /^(\*|[\w!#$&^.+-]+)\/(\*|[\w!#$&^.+-]+)\s*(;.*)?$/;

export class RuleProblem extends Error {}

export function parseInputSpec(owner: string, input: unknown): { readonly inputRule?: HandlerInputSpec } {
  if (input === undefined || input === null) return {};
  if (!isJsonObject(input)) throw new RuleProblem(`${owner} has an input that is not an object`);
  const { required, contentType } = input;
  if (required !== undefined && required !== null && typeof required !== "boolean")
    throw new RuleProblem(`${owner} has an input.required that is not true or false`);
  if (isPresent(contentType) && !(typeof contentType === "string" && MEDIA_RANGE.test(contentType)))
    throw new RuleProblem(
      `${owner} has the input.contentType ${formatBadValue(contentType)}, which is not a media type`,
    );
  return {
    inputRule: {
      ...(typeof required === "boolean" ? { isRequired: required } : {}),
      ...(typeof contentType === "string" ? { contentType } : {}),
      ...schemaOf(`${owner} has an input.jsonSchema`, input),
    },
  };
}

export function parseOutputSpec(owner: string, output: unknown): { readonly outputRule?: HandlerOutputSpec } {
  if (output === undefined || output === null) return {};
  if (!isJsonObject(output)) throw new RuleProblem(`${owner} has an output that is not an object`);
  const { contentType, setContentTypeIfEmpty: always } = output;
  if (isPresent(contentType) && !isHeaderValue(contentType)) {
    throw new RuleProblem(
      `${owner} has the output.contentType ${formatBadValue(contentType)}, which is not a valid header value`,
    );
  }
  if (isPresent(always) && typeof always !== "boolean")
    throw new RuleProblem(`${owner} has an output.setContentTypeIfEmpty that is not true or false`);
  return {
    outputRule: {
      ...(typeof contentType === "string" ? { contentType } : {}),
      ...(typeof always === "boolean" ? { setContentTypeIfEmpty: always } : {}),
      ...schemaOf(`${owner} has an output.jsonSchema`, output),
    },
  };
}

export function isPresent(value: unknown): boolean {
  return value !== undefined && value !== null;
}

function isHeaderValue(value: unknown): boolean {
  if (typeof value !== "string" || value === "") return false;
  try {
    validateHeaderValue("content-type", value);
    return true;
  } catch {
    // Node throws if the string is not a valid header value.
    return false;
  }
}

function schemaOf(what: string, { jsonSchema }: JsonObject): { readonly jsonSchema?: unknown } {
  if (!isPresent(jsonSchema)) return {};
  if (!isJsonObject(jsonSchema) && typeof jsonSchema !== "boolean")
    throw new RuleProblem(`${what} that is not an object or a boolean`);
  const reference = foreignReference(jsonSchema);
  if (reference !== undefined)
    throw new RuleProblem(
      `${what} that refers to ${formatBadValue(reference)}; only local references are supported`,
    );
  return { jsonSchema };
}

/** Finds a `$ref` that points outside the schema. The recursion is bounded, because the depth was limited during parsing. */
function foreignReference(schema: unknown): string | undefined {
  if (typeof schema !== "object" || schema === null) return undefined;
  const reference = (schema as JsonObject)["$ref"];
  if (typeof reference === "string" && !reference.startsWith("#")) return reference;
  return Object.values(schema).map(foreignReference).find(isPresent);
}
