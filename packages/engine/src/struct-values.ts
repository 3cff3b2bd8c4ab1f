/**
 * Compares values that different versions of a struct have encoded. A struct field that is zero or declared as removed equals an
 * absent one, and a map entry always counts. The state machine depends on these rules, so a change needs a new edition.
 */
import { isJsonObject, type EndpointManifest } from "@holdfast/protocol";

/** A node of a JSON Schema, with the keywords in docs/reference/protocol.md, "Struct fields". */
export type StructSchema = Readonly<Record<string, unknown>>;

/** Values beyond these limits must match exactly, because they would be parsed within one record. */
const BYTES_MAX = 256 * 1024;
const DEPTH_MAX = 64;
/** A double distinguishes all numbers of this form. */
const EXACT_NUMBER = /^[-\d.]{1,15}(?:e[+-]?\d\d?)?$/i;
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;
const ZERO_STRINGS = new Set(["", "0001-01-01T00:00:00Z", "00000000-0000-0000-0000-000000000000"]);
const EMPTY_TEXTS = new Set(["false", "0", '""', "[]", "{}"]);

/** Returns the schema of a handler's input, if the deployment follows these rules. */
export function structInputSchema(
  manifest: EndpointManifest | undefined,
  target: { readonly service: string; readonly handler: string },
): unknown {
  if (manifest?.evolvesStructs !== true) return undefined;
  const service = manifest.services.find(({ name }) => name === target.service);
  return service?.handlers.find(({ name }) => name === target.handler)?.certain?.input?.schema;
}

/** Follows a reference to a recursive type. A manifest can contain any JSON, so a malformed node allows any value. */
export function resolveStructSchema(root: unknown, node: unknown): StructSchema {
  const choices = memberOf(node, "anyOf");
  const reference = memberOf(Array.isArray(choices) ? choices[0] : node, "$ref");
  const resolved =
    typeof reference === "string"
      ? memberOf(memberOf(root, "$defs"), reference.slice("#/$defs/".length))
      : node;
  return isJsonObject(resolved) ? resolved : {};
}

/** Returns true if the value of a field that the schema lacks counts as absent. */
export function isUntypedZero(value: unknown, depth = 0): boolean {
  if (typeof value === "string") return ZERO_STRINGS.has(value);
  if (Array.isArray(value)) return value.length === 0;
  if (!isJsonObject(value)) return value === null || value === false || value === 0;
  const members = Object.values(value);
  const isSet =
    members.length > 0 && members.every((each) => isJsonObject(each) && Object.keys(each).length === 0);
  return !isSet && depth < DEPTH_MAX && members.every((each) => isUntypedZero(each, depth + 1));
}

/** Returns a text that is the same for equal values. Returns undefined if the value is not JSON, or exceeds a limit. */
export function canonicalStructText(schema: unknown, bytes: Uint8Array): string | undefined {
  if (schema === undefined || bytes.length > BYTES_MAX) return undefined;
  try {
    const text = new TextDecoder("utf-8", { fatal: true }).decode(bytes);
    // The pattern takes linear time only on valid JSON.
    JSON.parse(text);
    const exact = text.replace(STRING_OR_NUMBER, (token) =>
      token.startsWith('"') || EXACT_NUMBER.test(token) ? token : `{"$digits":"${token}"}`,
    );
    return canonicalText(schema, schema, JSON.parse(exact), 0);
  } catch {
    return undefined;
  }
}

function canonicalText(root: unknown, node: unknown, value: unknown, depth: number): string {
  if (depth > DEPTH_MAX) throw new RangeError("The value is nested too deeply");
  const { items, properties, additionalProperties } = resolveStructSchema(root, node);
  if (Array.isArray(value))
    return `[${value.map((item) => canonicalText(root, items, item, depth + 1)).join()}]`;
  if (!isJsonObject(value)) return JSON.stringify(value);
  const members = Object.keys(value)
    .toSorted()
    .flatMap((name) => {
      const field = memberOf(properties, name);
      const text = canonicalText(root, field ?? additionalProperties, value[name], depth + 1);
      const isAbsent =
        properties !== undefined &&
        (isJsonObject(field) ? equalsAbsent(root, field, text) : isUntypedZero(value[name]));
      return isAbsent ? [] : [`${JSON.stringify(name)}:${text}`];
    });
  return `{${members.join()}}`;
}

/** `text` is the canonical text of the field's value. */
function equalsAbsent(root: unknown, field: StructSchema, text: string): boolean {
  if (field["x-holdfast-removed"] === true) return true;
  if ("default" in field) return text === canonicalText(root, field, field["default"], 0);
  if (text === "null") return true;
  return (
    field["x-holdfast-pointer"] !== true &&
    "type" in resolveStructSchema(root, field) &&
    EMPTY_TEXTS.has(text)
  );
}

function memberOf(object: unknown, name: string): unknown {
  return isJsonObject(object) && Object.hasOwn(object, name) ? object[name] : undefined;
}
