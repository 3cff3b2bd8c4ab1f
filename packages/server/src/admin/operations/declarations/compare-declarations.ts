/** Compares `cancelOn` options, required input fields and declared state for registration, activation, rollback and `check`. */

import type { DeclarationChange, EndpointManifest } from "@holdfast/protocol";

import type { EngineAccess } from "../../../runtime/index.ts";
import { cancelOnChanges } from "./cancel-on-changes.ts";
import { inputChanges } from "./input-changes.ts";
import { stateChanges } from "./state-changes.ts";

/** The maximum number of changes in a response. */
const CHANGES_MAX = 1_000;

/** Compares the services of `manifest`, or `only` some of them, with the code that receives their calls now. */
export async function compareDeclarations(
  engine: EngineAccess,
  manifest: EndpointManifest,
  only?: readonly string[],
): Promise<DeclarationChange[]> {
  const changes: DeclarationChange[][] = [];
  const stateOf = (code: EndpointManifest | undefined, service: string) =>
    code?.state !== undefined && Object.hasOwn(code.state, service) ? code.state[service] : undefined;
  for (const next of manifest.services) {
    const { name } = next;
    const current = engine.tables.service(name);
    if (current === undefined || only?.includes(name) === false) continue;
    const before = stateOf(engine.tables.deployments.get(current.deployment)?.manifest, name);
    const after = stateOf(manifest, name);
    changes.push(await cancelOnChanges(engine, current.manifest, next), inputChanges(current.manifest, next));
    if (before !== undefined && after !== undefined)
      changes.push(await stateChanges(engine, name, before, after));
  }
  return changes.flat().slice(0, CHANGES_MAX);
}
