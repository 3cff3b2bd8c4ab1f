/** Compares the required fields of inputs. While two versions run, and after a rollback, each receives calls from the other. */

import { isJsonObject, type DeclarationChange, type ServiceManifest } from "@holdfast/protocol";

const DEPTH_MAX = 32;

type FieldChange = { readonly name: string; readonly change: "added" | "removed" };

const CONSEQUENCES = {
  added: "becomes required, so calls without it will fail. Keep it optional until every caller sends it.",
  removed:
    "is removed, but the current code requires it, so calls without it fail during a rolling update or after a rollback. Make it optional in an earlier release.",
};

export function inputChanges(
  before: ServiceManifest,
  { name: service, handlers }: ServiceManifest,
): DeclarationChange[] {
  const oldSchemas = new Map(before.handlers.map(({ name, inputSchema }) => [name, inputSchema]));
  return handlers.flatMap(({ name: handler, inputSchema }) =>
    fieldChanges(oldSchemas.get(handler), inputSchema, []).map(({ name, change }): DeclarationChange => {
      const warning = `The input field "${name}" of ${service}/${handler} ${CONSEQUENCES[change]}`;
      return { kind: "input", name, service, handler, change, warning };
    }),
  );
}

/** Types are not compared, because an input schema may convert values that its JSON Schema does not allow. */
function fieldChanges(before: unknown, after: unknown, path: readonly string[], depth = 0): FieldChange[] {
  if (!isJsonObject(before) || !isJsonObject(after) || depth >= DEPTH_MAX) return [];
  const [old, next] = [before["properties"], after["properties"]];
  if (!isJsonObject(old) || !isJsonObject(next))
    return fieldChanges(before["items"], after["items"], path, depth + 1);
  const [wasRequired, isRequired] = [
    new Set([before["required"]].flat()),
    new Set([after["required"]].flat()),
  ];
  return Object.keys({ ...old, ...next }).flatMap((field): FieldChange[] => {
    const name = [...path, field].join(".");
    if (isRequired.has(field) && !wasRequired.has(field)) return [{ name, change: "added" }];
    if (wasRequired.has(field) && !Object.hasOwn(next, field)) return [{ name, change: "removed" }];
    return fieldChanges(old[field], next[field], [...path, field], depth + 1);
  });
}
