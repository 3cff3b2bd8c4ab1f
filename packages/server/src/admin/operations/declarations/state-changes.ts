/** Compares the state that a release declares with the current declaration, or with stored state if there is no declaration. */

import { objectRowKey } from "@holdfast/engine";
import type { DeclarationChange, StateDeclaration } from "@holdfast/protocol";

import { callAllPartitions, type EngineAccess, type Rpc } from "../../../runtime/index.ts";
import { schemaDifference, schemaOfStoredValue } from "./schema-difference.ts";

/** These limits apply to each partition, and bound the delay of a registration. */
const SAMPLE_KEYS_MAX = 200;
const SAMPLE_NAMES_MAX = 1_000;
const SAMPLE_BYTES_MAX: number = 1024 * 1024;
/** Sorts after the characters that follow a service's name in its row keys, with and without a scope. */
const SERVICE_END = "\u0002";

/** The name of existing state, and how its new type differs. The difference is "" if none is known. */
type ExistingState = readonly [name: string, difference: string];

export async function stateChanges(
  engine: EngineAccess,
  service: string,
  before: StateDeclaration | undefined,
  after: StateDeclaration,
): Promise<DeclarationChange[]> {
  const existing: ExistingState[] = before === undefined ? await storedState(engine, service, after) : [];
  for (const [name, schema] of Object.entries(before ?? {})) {
    if (JSON.stringify(schema) === JSON.stringify(after[name])) continue;
    await engine.pause();
    existing.push([name, schemaDifference(schema, after[name], name) ?? ""]);
  }
  return existing.flatMap(([name, difference]): DeclarationChange[] => {
    const subject = `The state "${name}" of ${service}`;
    if (!Object.hasOwn(after, name)) {
      const warning = `${subject} is not declared in the release, but stored values keep that name. If you renamed it, declare both names, and read "${name}" if the new name has no value.`;
      return [{ kind: "state", name, service, change: "removed", warning }];
    }
    const warning = `${subject} has a different type in the release: ${difference}. Stored values are not converted, so declare a type that also accepts them.`;
    return difference === "" ? [] : [{ kind: "state", name, service, change: "changed", warning }];
  });
}

async function storedState(
  engine: EngineAccess,
  service: string,
  declaration: StateDeclaration,
): Promise<ExistingState[]> {
  // An unavailable partition must not prevent a registration. A check fails for that reason anyway.
  const samples = await callAllPartitions(engine, SAMPLE_STATE_RPC, { service, declaration }).catch(() => []);
  const stored = new Map<string, string>();
  for (const [name, difference] of samples.flat()) stored.set(name, stored.get(name) || difference);
  // The current code may not use an undeclared name either, so it counts only if a declared name could have replaced it.
  const hasNewName = Object.keys(declaration).some((name) => !stored.has(name));
  return [...stored].filter(([name]) => hasNewName || Object.hasOwn(declaration, name));
}

export const SAMPLE_STATE_RPC: Rpc<
  { readonly service: string; readonly declaration: StateDeclaration },
  ExistingState[]
> = {
  name: "admin.sample-state",
  async run(engine, { service, declaration }) {
    const found = new Map<string, string>();
    let [keys, bytes] = [0, 0];
    for (const [, { state, lists }] of engine.tables.objects.each(
      objectRowKey(service, ""),
      service + SERVICE_END,
    )) {
      for (const name of lists?.keys() ?? [])
        if (Object.hasOwn(declaration, name) && !found.has(name)) found.set(name, "");
      for (const [name, value] of state) {
        if (found.size >= SAMPLE_NAMES_MAX) break;
        if (found.get(name)) continue;
        const isCompared = Object.hasOwn(declaration, name) && bytes + value.length <= SAMPLE_BYTES_MAX;
        if (isCompared) bytes += value.length;
        found.set(
          name,
          isCompared ? (schemaDifference(schemaOfStoredValue(value), declaration[name], name) ?? "") : "",
        );
      }
      if ((keys += 1) >= SAMPLE_KEYS_MAX) break;
      await engine.pause();
    }
    return [...found];
  },
};
