/**
 * Tells schemas apart without running them. Standard Schema has only `validate`, so this reads the structure that the common
 * libraries keep beside it. The text of functions is no part of a structure, because every bundler writes it differently.
 */
import type { StandardIssue, StandardSchema } from "../standard-schema.ts";
import { jsonSchemaOf } from "./json-schema.ts";

export interface SchemaTraits {
  /** Changes with the structure or, if that is not known, with the text of `validate`. */
  readonly fingerprint: string;
  /** False if the structure is not known. Then two different schemas can have one fingerprint. */
  readonly isDescribed: boolean;
  /** False if it certainly calls no function of the user's, other than for a default. */
  readonly callsUser: boolean;
  /** True if it may fill in a default, which can be another one each time. */
  readonly hasDefaults: boolean;
}

/** Most objects of one structure that are read. A schema that contains itself can make new ones without end. */
const OBJECTS_MAX = 10_000;
const DEPTH_MAX = 100;
/** Properties that hold the inner schemas behind a getter or a function. */
const THUNKS: ReadonlySet<string> = new Set(["shape", "getter"]);
/** Marks of zod 4 for refinements, conversions and codecs, and for defaults, as `textOf` writes them. */
const CALLS_USER = /(?:type|check):"(?:custom|transform|pipe|overwrite|catch)"|[{,]fn:/;
const HAS_DEFAULTS = /type:"(?:default|prefault)"/;
/** What zod and arktype write as `code`, and valibot as `type`, if a function of the user's refused the value. */
const OWN_CHECKS: ReadonlySet<unknown> = new Set([
  "custom",
  "predicate",
  "check",
  "check_items",
  "partial_check",
  "raw_check",
]);

const known = new WeakMap<StandardSchema, SchemaTraits>();

export function traitsOf(schema: StandardSchema): SchemaTraits {
  let traits = known.get(schema);
  if (traits === undefined) known.set(schema, (traits = readTraits(schema)));
  return traits;
}

/** True if the issue comes from a function such as `refine`, whose answer may depend on more than the value. */
export function isOwnCheck(issue: StandardIssue): boolean {
  const field = (name: string): unknown => Reflect.get(issue, name);
  // The bound of a date is usually read from the clock when the process starts.
  if (OWN_CHECKS.has(field("code") ?? field("type")) || field("origin") === "date") return true;
  // A union has the issues of each branch. The form fits if it fits one of them.
  const branches = field("errors") ?? field("unionErrors") ?? field("issues");
  return (
    Array.isArray(branches) &&
    branches.some((branch: object) => {
      const issues = [Reflect.get(branch, "issues") ?? branch].flat() as StandardIssue[];
      return issues.length > 0 && issues.every(isOwnCheck);
    })
  );
}

/** FNV-1a, 32 bits. */
export function fingerprintOf(text: string): string {
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  return (hash >>> 0).toString(36);
}

function readTraits(schema: StandardSchema): SchemaTraits {
  const structure = structureOf(schema);
  const isZod = structure !== undefined && "_zod" in schema;
  return {
    fingerprint: fingerprintOf(structure ?? String(schema["~standard"].validate)),
    isDescribed: structure !== undefined,
    callsUser: !isZod || CALLS_USER.test(structure),
    hasDefaults: !isZod || HAS_DEFAULTS.test(structure),
  };
}

function structureOf(schema: StandardSchema): string | undefined {
  const vendor: unknown = Reflect.get(schema["~standard"], "vendor");
  // A schema that is written by hand around one of a library may name its vendor, and has none of its structure.
  const hasStructure = "_zod" in schema || "_def" in schema || (vendor === "valibot" && "type" in schema);
  try {
    if (hasStructure) return textOf(schema, new Map(), 0);
    const described: unknown =
      vendor === "arktype" ? Reflect.get(schema, "json") : jsonSchemaOf(schema, "input");
    // arktype numbers the user's functions in the order in which it meets them.
    return JSON.stringify(described)?.replaceAll(/\$ark\.[\w$]+/g, "function");
  } catch {
    return undefined; // A getter of the user's threw, e.g. for a schema that is defined later.
  }
}

function textOf(value: unknown, seen: Map<object, number>, depth: number): string {
  if (typeof value === "function") return "function";
  if (typeof value === "string") return JSON.stringify(value);
  if (typeof value !== "object" || value === null || value instanceof RegExp) return String(value);
  if (value instanceof Date) return String(value.getTime());
  if (seen.has(value) || seen.size >= OBJECTS_MAX || depth >= DEPTH_MAX) return `#${seen.get(value)}`;
  seen.set(value, seen.size);
  const node = value as { readonly _zod?: { readonly def?: object }; readonly _def?: object };
  const definition = node._zod?.def ?? node._def ?? value;
  const parts: string[] = [];
  for (const [key, { value: own }] of Object.entries(Object.getOwnPropertyDescriptors(definition))) {
    // What libraries cache changes with use.
    if (key.startsWith("~") || (definition !== value && key.startsWith("_"))) continue;
    const inner: unknown = THUNKS.has(key) ? Reflect.get(definition, key) : own;
    const isThunk = THUNKS.has(key) && typeof inner === "function";
    parts.push(`${key}:${textOf(isThunk ? (inner as () => unknown)() : inner, seen, depth + 1)}`);
  }
  return `{${parts.join(",")}}`;
}
