/** Compares the state that a release declares with the current declaration. */

import type { DeclarationChange, StateDeclaration } from "@holdfast/protocol";

import type { EngineAccess } from "../../../runtime/index.ts";
import { schemaDifference } from "./schema-difference.ts";

export async function stateChanges(
  engine: EngineAccess,
  service: string,
  before: StateDeclaration,
  after: StateDeclaration,
): Promise<DeclarationChange[]> {
  const changes: DeclarationChange[] = [];
  for (const [name, schema] of Object.entries(before)) {
    const subject = `The state "${name}" of ${service}`;
    if (!Object.hasOwn(after, name)) {
      const warning = `${subject} is not declared in the release, but stored values keep that name. If you renamed it, declare both names, and read "${name}" if the new name has no value.`;
      changes.push({ kind: "state", name, service, change: "removed", warning });
    } else if (JSON.stringify(schema) !== JSON.stringify(after[name])) {
      await engine.pause();
      const difference = schemaDifference(schema, after[name], name);
      if (difference === undefined) continue;
      const warning = `${subject} has a different type in the release: ${difference}. Stored values are not converted, so declare a type that also accepts them.`;
      changes.push({ kind: "state", name, service, change: "changed", warning });
    }
  }
  return changes;
}
