/**
 * Determines which values a schema is certain to reject, so that the engine can reject them before it starts an invocation.
 * The library's own JSON Schema is not accurate enough: it describes `z.coerce.number()` as a number although "5" is also
 * accepted, and it omits trimming, defaults and regular expression flags. This module therefore inspects the structure of
 * the schema itself, for zod 4.0 and later. If any detail is unknown, no constraint is derived and only the handler
 * validates the value.
 */
import type { ServerSideSchema } from "@holdfast/protocol";

import type { StandardSchema } from "../standard-schema.ts";
import { isZod4, zod4Definition, type ZodDefinition, type ZodNode } from "./zod-adapter.ts";

type JsonSchema = Readonly<Record<string, unknown>>;

/** `mayLack` is true if the schema also accepts `undefined`, so the property may be missing. */
type Constraint = { readonly schema: JsonSchema; readonly mayLack?: boolean };

/** The maximum nesting depth that is inspected. Only the handler validates deeper levels. */
const DEPTH_MAX = 12;
/** Formats that zod validates only with a pattern. */
const PATTERN_FORMATS: ReadonlySet<unknown> = new Set([
  "regex",
  "email",
  "uuid",
  "guid",
  "date",
  "datetime",
  "time",
  "duration",
  "ipv4",
]);
/** Escapes that have a different meaning in JSON Schema, where every pattern has the "u" flag. */
const MEANS_MORE_WITH_U = /\\[pPu]\{/;

/** Returns undefined if no constraint can be derived with certainty. */
export function toServerSchema(
  schema: StandardSchema | undefined,
  usesDefaultCodec: boolean,
): ServerSideSchema | undefined {
  const known = isZod4(schema) ? toConstraint(schema, []) : undefined;
  if (known === undefined) return undefined;
  return {
    schema: known.schema,
    isRequired: known.mayLack !== true,
    ...(usesDefaultCodec && { usesDefaultCodec }),
  };
}

/** `around` lists the enclosing schemas, which is how recursive schemas are detected. */
function toConstraint(schema: ZodNode, around: readonly ZodNode[]): Constraint | undefined {
  const def = zod4Definition(schema);
  if (def.coerce === true || around.length > DEPTH_MAX || around.includes(schema)) return undefined;
  const inside = (node: ZodNode | undefined): Constraint | undefined =>
    node === undefined ? undefined : toConstraint(node, [...around, schema]);
  switch (def.type) {
    case "string":
    case "number":
    case "boolean":
    case "null":
      return { schema: { type: def.type, ...bounds(def) } };
    case "template_literal":
      return { schema: { type: "string" } };
    case "literal":
      return oneOf(def.values ?? []);
    case "enum":
      return oneOf(Object.values(def.entries ?? {}));
    case "array": {
      const items = inside(def.element);
      return {
        schema: { type: "array", ...(items === undefined ? {} : { items: items.schema }), ...bounds(def) },
      };
    }
    case "tuple":
      return { schema: { type: "array" } };
    case "record":
      return { schema: { type: "object" } };
    case "object":
      return {
        schema: objectSchema(Object.entries(def.shape ?? {}).map(([name, node]) => [name, inside(node)])),
      };
    case "union":
      return anyOf((def.options ?? []).map(inside));
    case "intersection":
      return allOf([inside(def.left), inside(def.right)]);
    case "nullable":
      return anyOf([inside(def.innerType), { schema: { type: "null" } }]);
    case "optional":
    case "default":
    case "prefault": {
      const inner = inside(def.innerType);
      return inner === undefined ? undefined : { ...inner, mayLack: true };
    }
    case "readonly":
      return inside(def.innerType);
    case "pipe":
      return inside(def.in);
    default:
      return undefined;
  }
}

function objectSchema(
  properties: ReadonlyArray<readonly [name: string, is: Constraint | undefined]>,
): JsonSchema {
  const known = properties.flatMap(([name, is]) => (is === undefined ? [] : [[name, is] as const]));
  return {
    type: "object",
    properties: Object.fromEntries(known.map(([name, { schema }]) => [name, schema])),
    required: known.filter(([, { mayLack }]) => mayLack !== true).map(([name]) => name),
  };
}

/**
 * Returns an `enum` constraint. Returns undefined if JSON cannot represent one of the values, because the engine would see
 * that value in its encoded form, which would not match.
 */
function oneOf(values: readonly unknown[]): Constraint | undefined {
  const isJson = (value: unknown): boolean =>
    value === null || typeof value === "string" || typeof value === "boolean" || Number.isFinite(value);
  return values.every(isJson) ? { schema: { enum: values } } : undefined;
}

function anyOf(options: ReadonlyArray<Constraint | undefined>): Constraint | undefined {
  const known = options.flatMap((option) => option ?? []);
  if (known.length < options.length) return undefined;
  return {
    schema: { anyOf: known.map(({ schema }) => schema) },
    mayLack: known.some(({ mayLack }) => mayLack === true),
  };
}

function allOf(sides: ReadonlyArray<Constraint | undefined>): Constraint | undefined {
  const known = sides.flatMap((side) => side ?? []);
  if (known.length === 0) return undefined;
  return {
    schema: { allOf: known.map(({ schema }) => schema) },
    mayLack: known.every(({ mayLack }) => mayLack === true),
  };
}

/** Collects bounds from the checks in order. Stops at the first check that may change the value that later checks see. */
function bounds(def: ZodDefinition): JsonSchema {
  const found: Record<string, unknown> = {};
  // `z.email()` and `z.int()` combine a type and a check in one definition.
  const checks = [...(def.check === undefined ? [] : [def]), ...(def.checks ?? []).map(zod4Definition)];
  for (const check of checks) {
    const bound = toBound(check, def.type === "array" ? "Items" : "Length");
    if (bound === undefined) break;
    // A later bound overwrites an earlier bound of the same kind. This is safe, because a valid value satisfies both bounds.
    Object.assign(found, bound);
  }
  return found;
}

/** Returns undefined for an unknown check. */
function toBound(check: ZodDefinition, unit: "Items" | "Length"): JsonSchema | undefined {
  switch (check.check) {
    case "min_length":
      return { [`min${unit}`]: check.minimum };
    case "max_length":
      return { [`max${unit}`]: check.maximum };
    case "length_equals":
      return { [`min${unit}`]: check.length, [`max${unit}`]: check.length };
    case "greater_than":
      return { [check.inclusive === true ? "minimum" : "exclusiveMinimum"]: check.value };
    case "less_than":
      return { [check.inclusive === true ? "maximum" : "exclusiveMaximum"]: check.value };
    case "number_format":
      return check.format?.includes("int") === true ? { type: "integer" } : {};
    case "string_format":
      return PATTERN_FORMATS.has(check.format) ? patternSchema(check.pattern) : {};
    case "multiple_of":
      return {};
    default:
      return undefined;
  }
}

function patternSchema(pattern: RegExp | undefined): JsonSchema {
  if (pattern === undefined) return {};
  const { flags, source } = pattern;
  if (flags !== "u" && (flags !== "" || MEANS_MORE_WITH_U.test(source) || !isUnicode(source))) return {};
  return { pattern: source };
}

function isUnicode(source: string): boolean {
  try {
    return new RegExp(source, "u").unicode;
  } catch {
    return false; // The pattern uses escapes that are invalid with this flag.
  }
}
