/** Removes a deployment that nothing uses. */
import type { Outcome } from "../effect.ts";
import { isThirdEdition } from "../limits.ts";
import type { RemoveDeploymentRecord } from "../record.ts";
import type { DeploymentRow } from "../rows.ts";
import type { Fold } from "../rules/fold.ts";
import { recordReleases } from "../rules/releases.ts";
import type { Tables } from "../tables/tables.ts";

export function removeDeployment(fold: Fold, record: RemoveDeploymentRecord): Outcome {
  const { tables } = fold;
  const row = tables.deployments.get(record.id);
  if (row === undefined)
    return { ok: false, code: "deployment-not-found", message: `There is no deployment ${record.id}` };
  const message = record.force ? undefined : describeUse(tables, row);
  if (message !== undefined) return { ok: false, code: "deployment-in-use", message };
  tables.deployments.delete(record.id);
  tables.refreshServices();
  recordReleases(fold, { before: row, after: undefined, cause: "removal" });
  fold.effects.push({ kind: "deployments-changed" });
  return { ok: true };
}

/** The maximum number of services named in a message. */
const NAMES_MAX = 5;

/** Describes what uses a deployment, what removing it would cause, and what to do first. Returns undefined if it is unused. */
function describeUse(tables: Tables, { id, live }: Readonly<DeploymentRow>): string | undefined {
  const uses: string[] = [];
  const losses: string[] = [];
  const waysOut: string[] = [];
  const served = isThirdEdition(tables.settings)
    ? [...tables.services].filter(([, { deployment }]) => deployment === id).map(([name]) => name)
    : [];
  // The order of the services depends on whether the tables were loaded from a checkpoint.
  served.sort();
  if (served.length > 0) {
    const isElsewhere = (name: string): boolean => isServedByAnother(tables, id, name);
    const lost = served.filter((name) => !isElsewhere(name));
    const older = served.filter(isElsewhere);
    uses.push(`new calls of ${listed(served)} go to it`);
    if (lost.length > 0)
      losses.push(
        `calls of ${listed(lost)} would be refused, and their invocations that have not started could not start`,
      );
    if (older.length > 0) losses.push(`calls of ${listed(older)} would go to an older deployment`);
    waysOut.push("register another deployment for them");
  }
  if (live > 0) {
    uses.push(`${live} live ${live === 1 ? "invocation is" : "invocations are"} bound to it`);
    losses.push(live === 1 ? "that invocation would pause" : "those invocations would pause");
    waysOut.push("wait until it is drained, or move its invocations with resume");
  }
  if (uses.length === 0) return undefined;
  return `${id} is in use: ${uses.join(", and ")}. Without it ${losses.join(", and ")}. First ${waysOut.join(", then ")}; or remove it with force`;
}

function isServedByAnother(tables: Tables, id: string, service: string): boolean {
  for (const [other, row] of tables.deployments.loaded())
    if (other !== id && row?.manifest.services.some(({ name }) => name === service) === true) return true;
  return false;
}

function listed(names: readonly string[]): string {
  const shown = names.slice(0, NAMES_MAX).map((name) => `"${name}"`);
  const others = names.length - shown.length;
  return others === 0 ? shown.join(", ") : `${shown.join(", ")} and ${others} more`;
}
