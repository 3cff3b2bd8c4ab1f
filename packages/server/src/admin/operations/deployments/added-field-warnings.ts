/** Warns about added struct fields whose zero value the previous release cannot recognize, because it lacks their type. */

import { isUntypedZero, resolveStructSchema, type StructSchema } from "@holdfast/engine";
import { isJsonObject, type EndpointManifest } from "@holdfast/protocol";

import { fieldsOf } from "../declarations/schema-difference.ts";

/** Recursive types that refer to each other can have exponentially many paths. */
const NODES_MAX = 10_000;
const DEPTH_MAX = 32;

/** `current` is the manifest of the deployment that receives the service's calls. */
export function addedFieldWarnings(
  current: EndpointManifest | undefined,
  next: EndpointManifest,
  service: string,
): readonly string[] {
  if (current === undefined || next.evolvesStructs !== true) return [];
  const before = schemasBySubject(current, service);
  return [...schemasBySubject(next, service)].flatMap(([subject, schema]) => {
    const old = before.get(subject);
    return old === undefined ? [] : describeAddedFields(old, schema).map((text) => `${subject} adds ${text}`);
  });
}

function schemasBySubject(manifest: EndpointManifest, service: string): ReadonlyMap<string, unknown> {
  const schemas = new Map<string, unknown>();
  for (const { name, certain } of manifest.services.find((each) => each.name === service)?.handlers ?? [])
    schemas.set(`the input of ${service}/${name}`, certain?.input?.schema);
  for (const [name, schema] of Object.entries(manifest.state?.[service] ?? {}))
    schemas.set(`the state ${JSON.stringify(name)}`, schema);
  return schemas;
}

function describeAddedFields(oldRoot: unknown, newRoot: unknown): readonly string[] {
  const found: string[] = [];
  let nodes = 0;
  // `oldNode` is undefined inside an added struct.
  const visit = (
    oldNode: unknown,
    newNode: unknown,
    path: string,
    enclosing: readonly StructSchema[],
  ): void => {
    const [old, next] = [resolveStructSchema(oldRoot, oldNode), resolveStructSchema(newRoot, newNode)];
    if (++nodes > NODES_MAX || enclosing.length > DEPTH_MAX || enclosing.includes(next)) return;
    const inner = [...enclosing, next];
    for (const keyword of ["items", "additionalProperties"])
      if (isJsonObject(old[keyword])) visit(old[keyword], next[keyword], `${path}/*`, inner);
    if (oldNode !== undefined && !("properties" in old)) return;
    const oldFields = fieldsOf(old);
    for (const [name, field] of fieldsOf(next)) {
      const at = `${path}/${name}`;
      const risk = oldFields.has(name) ? undefined : describeRisk(field, JSON.stringify(at.slice(1)));
      if (risk === undefined) visit(oldFields.get(name), field, at, inner);
      else found.push(risk);
    }
  };
  visit(oldRoot, newRoot, "", []);
  return found;
}

function describeRisk(field: unknown, name: string): string | undefined {
  if (!isJsonObject(field)) return undefined;
  const advice = "Set the field only when that code can no longer run";
  if (field["x-holdfast-pointer"] === true)
    return `the pointer field ${name}. Code without the field drops a pointer to a zero value, which then reads as nil. ${advice}`;
  if (isJsonObject(field["additionalProperties"]))
    return `the map field ${name}. Code without the field drops a map in which every value is zero. ${advice}`;
  if (isUntypedZero(field["default"] ?? null)) return undefined;
  return `the field ${name}, whose zero value looks like data. Code without the field pauses on it. Tag the field with omitzero`;
}
