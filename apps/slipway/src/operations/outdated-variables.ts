/** Compares the variables that a deployment was created with against the current variables of its environment. */

import { hash } from "node:crypto";

import { readLinkMatcher } from "../database/project-links.ts";
import { findDbRow } from "../database/queries.ts";
import { readVariableRowsByEnvironment } from "../database/variables.ts";
import { decryptVariables } from "../workflows/desired-state.ts";
import type { OperationDeps } from "./dependencies.ts";

export interface OutdatedVariables {
  /** The sorted names of the variables that were added, changed or removed since the version was created. Absent if none. */
  readonly outdatedVariables?: readonly string[];
}

type Deps = Pick<OperationDeps, "database" | "secrets">;

interface VariableSnapshot {
  readonly id: string;
  readonly environmentId: string;
  readonly variables: string;
}

const CACHED_RESULTS_MAX = 10_000;

/**
 * The results of comparisons, by the hash of their encrypted inputs. Nearly every command lists all environments, and would
 * otherwise decrypt every variable of the installation.
 */
const caches = new WeakMap<Deps["secrets"], Map<string, OutdatedVariables>>();

/**
 * Returns the outdated variables by deployment ID. Ignores the links to other projects, because they change with every new
 * project, and their names would reveal projects outside a token's scope.
 */
export async function readOutdatedVariables(
  { database, secrets }: Deps,
  deployments: readonly VariableSnapshot[],
): Promise<ReadonlyMap<string, OutdatedVariables>> {
  const rows = await readVariableRowsByEnvironment(database.read, [
    ...new Set(deployments.map(({ environmentId }) => environmentId)),
  ]);
  const isLink = await readLinkMatcher(database.read);
  const cache = caches.get(secrets) ?? new Map<string, OutdatedVariables>();
  caches.set(secrets, cache);
  if (cache.size > CACHED_RESULTS_MAX) cache.clear();
  const compare = ({ environmentId, variables }: VariableSnapshot): OutdatedVariables => {
    const current = rows.get(environmentId) ?? [];
    const key = hash("sha256", JSON.stringify([variables, current.map(({ name, value }) => [name, value])]));
    const cached = cache.get(key);
    if (cached !== undefined) return cached;
    try {
      const snapshot = decryptVariables(secrets, variables, environmentId);
      const changed = current.filter(
        (row) => snapshot[row.name] !== secrets.open(row.value, row.environmentId),
      );
      const removed = Object.entries(snapshot).filter(
        ([name, value]) => !isLink(name, value) && current.every((row) => row.name !== name),
      );
      const names = [...changed.map(({ name }) => name), ...removed.map(([name]) => name)];
      const result = names.length === 0 ? {} : { outdatedVariables: names.toSorted() };
      cache.set(key, result);
      return result;
    } catch {
      return {}; // The encryption key is missing. Operations that need the variables report that.
    }
  };
  return new Map(deployments.map((each) => [each.id, compare(each)]));
}

export async function readOutdatedVariablesOf(
  deps: Deps,
  id: string | undefined,
): Promise<OutdatedVariables> {
  if (id === undefined) return {};
  const row = await findDbRow(deps.database.read, "deployment", id, ["id", "environmentId", "variables"]);
  return (row && (await readOutdatedVariables(deps, [row])).get(id)) ?? {};
}
