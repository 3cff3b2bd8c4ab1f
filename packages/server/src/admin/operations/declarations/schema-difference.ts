/**
 * Determines whether code with a new JSON Schema can read the values of an old one. It compares types, fields and enumerations, and
 * ignores refinements such as ranges. Schemas come from other programs, so any part that is malformed counts as unknown.
 */

import { isJsonObject } from "@holdfast/protocol";

type Schema = Readonly<Record<string, unknown>>;

/** Parts beyond these limits count as unknown. */
const DEPTH_MAX = 32;
const NODES_MAX = 20_000;

/** Describes the first difference, starting with its path below `name`. */
export function schemaDifference(before: unknown, after: unknown, name: string): string | undefined {
  return new SchemaComparison(before, after).compare(before, after, name);
}

class SchemaComparison {
  readonly #oldRoot: unknown;
  readonly #newRoot: unknown;
  /** The pairs that are being compared. A recursive type leads back to one of them. */
  readonly #stack: Array<readonly [unknown, unknown]> = [];
  #nodes = 0;

  constructor(before: unknown, after: unknown) {
    this.#oldRoot = before;
    this.#newRoot = after;
  }

  compare(before: unknown, after: unknown, path: string): string | undefined {
    const stack = this.#stack;
    if (stack.length >= DEPTH_MAX || stack.some(([old, next]) => old === before && next === after))
      return undefined;
    const alternatives = this.#alternatives(after, this.#newRoot, 0);
    if (alternatives.some(({ type }) => type === undefined)) return undefined;
    stack.push([before, after]);
    const difference = firstDefined(this.#alternatives(before, this.#oldRoot, 0), (old) =>
      this.#compareAlternative(old, alternatives, path),
    );
    stack.pop();
    return difference;
  }

  /** Resolves references and unions. Each result has one `type`, or none if it is unknown. */
  #alternatives(schema: unknown, root: unknown, depth: number): Schema[] {
    if (!isJsonObject(schema) || depth >= DEPTH_MAX || (this.#nodes += 1) > NODES_MAX) return [{}];
    const { $ref, anyOf, oneOf, type } = schema;
    const members = typeof $ref === "string" ? [resolveReference(root, $ref)] : (anyOf ?? oneOf);
    if (Array.isArray(members)) return members.flatMap((each) => this.#alternatives(each, root, depth + 1));
    const values = "const" in schema ? [schema["const"]] : schema["enum"];
    if (Array.isArray(values))
      return Array.from(Map.groupBy(values, typeOfValue), ([each, group]) => ({ type: each, enum: group }));
    return [type].flat().flatMap((each): Schema[] => {
      if (each === "boolean") return [true, false].map((value) => ({ type: each, enum: [value] }));
      return [typeof each === "string" ? { ...schema, type: each } : {}];
    });
  }

  #compareAlternative(old: Schema, alternatives: readonly Schema[], path: string): string | undefined {
    const { type } = old;
    if (typeof type !== "string" || (this.#nodes += alternatives.length) > NODES_MAX) return undefined;
    const candidates = alternatives.filter(
      (next) => next["type"] === type || (type === "integer" && next["type"] === "number"),
    );
    if (candidates.length === 0) return `${path} no longer accepts the type ${type}`;
    if (type === "object" || type === "array") {
      const differences = candidates.map((next) =>
        type === "object" ? this.#compareFields(old, next, path) : this.#compareItems(old, next, path),
      );
      return differences.includes(undefined) ? undefined : differences[0];
    }
    if (type === "null" || candidates.some((next) => next["enum"] === undefined)) return undefined;
    const allowed = new Set(candidates.flatMap((next) => asArray(next["enum"])));
    const isAllowed = old["enum"] !== undefined && asArray(old["enum"]).every((value) => allowed.has(value));
    return isAllowed ? undefined : `${path} accepts fewer values`;
  }

  #compareItems(old: Schema, next: Schema, path: string): string | undefined {
    const [before, after] = [asArray(old["prefixItems"]), asArray(next["prefixItems"])];
    // The last index is beyond both tuples, so it compares `items`.
    const indexes = Array.from({ length: Math.max(before.length, after.length) + 1 }, (_, index) => index);
    return firstDefined(indexes, (index) =>
      this.compare(before[index] ?? old["items"], after[index] ?? next["items"], `${path}[]`),
    );
  }

  #compareFields(old: Schema, next: Schema, path: string): string | undefined {
    const [before, after] = [fieldsOf(old), fieldsOf(next)];
    const wasRequired = new Set(asArray(old["required"]));
    const missing = asArray(next["required"]).find((name) => !wasRequired.has(name));
    if (typeof missing === "string") return `${path}.${missing} is now required`;
    const [oldRest, rest] = [old["additionalProperties"], next["additionalProperties"]];
    const removed = [...before.keys()].filter((name) => !after.has(name));
    // Code can ignore a removed field, unless it rejects unknown fields or the field has been renamed.
    const losesData = rest === false || [...after.keys()].some((name) => !before.has(name));
    // After a rollback, the old code needs its required fields again.
    const lost = removed.find((name) => losesData || wasRequired.has(name));
    if (lost !== undefined) return `${path}.${lost} was removed or renamed`;
    return (
      firstDefined(after, ([name, field]) =>
        this.compare(before.get(name) ?? oldRest, field, `${path}.${name}`),
      ) ??
      firstDefined([oldRest, ...removed.map((name) => before.get(name))], (field) =>
        this.compare(field, rest, `${path}.*`),
      )
    );
  }
}

function resolveReference(root: unknown, reference: string): unknown {
  const [document, ...names] = reference.split("/");
  return names.reduce(
    (node, name) => (isJsonObject(node) ? node[name] : undefined),
    document === "#" ? root : undefined,
  );
}

function typeOfValue(value: unknown): string {
  if (value === null) return "null";
  if (Array.isArray(value)) return "array";
  return Number.isInteger(value) ? "integer" : typeof value;
}

export function fieldsOf({ properties }: Schema): ReadonlyMap<string, unknown> {
  return new Map(isJsonObject(properties) ? Object.entries(properties) : []);
}

function asArray(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

function firstDefined<Item>(
  items: Iterable<Item>,
  describe: (item: Item) => string | undefined,
): string | undefined {
  for (const item of items) {
    const text = describe(item);
    if (text !== undefined) return text;
  }
  return undefined;
}
