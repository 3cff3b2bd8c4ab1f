/** Updates and removes registered deployments. */
import type { ApplyOutcome } from "../effect.ts";
import type { RemoveDeploymentRecord, UpdateDeploymentRecord } from "../log-record.ts";
import type { DeploymentRow } from "../rows.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { rejectRecord } from "../rules/core/rejections.ts";
import { resetBreaker } from "../rules/deployments/circuit-breaker.ts";
import { toStoredManifest, findDeploymentByUrl, nextRevisions } from "../rules/deployments/deployments.ts";
import { recordReleases } from "../rules/deployments/releases.ts";
import type { Tables } from "../tables/tables.ts";

/**
 * Updates a deployment in place, for invocations that are pinned to it and cannot continue at its current address.
 * Existing services keep their revisions, so the update does not change which deployment is the newest.
 * A service that the deployment did not serve before gets a new revision. Running attempts end when their connection closes.
 */
export function updateDeployment(context: ApplyContext, record: UpdateDeploymentRecord): ApplyOutcome {
  const { tables } = context;
  const { id, url, headers } = record;
  const row = tables.deployments.get(id);
  if (row === undefined) return rejectRecord("deployment-not-found", `There is no deployment ${id}`);
  const other = findDeploymentByUrl(tables, url);
  if (other !== undefined && other.id !== id) {
    return rejectRecord(
      "deployment-changed",
      `${url} is already registered as ${other.id}, and two deployments cannot share an address`,
    );
  }
  const manifest = toStoredManifest(record.manifest);
  const servesTheSame = JSON.stringify(manifest.services) === JSON.stringify(row.manifest.services);
  const revisions = { ...nextRevisions(tables, manifest) };
  for (const { name } of manifest.services) {
    const known = Object.hasOwn(row.revisions, name) ? row.revisions[name] : undefined;
    if (known !== undefined) revisions[name] = known;
  }
  tables.deployments.delete(id);
  tables.deployments.insert(id, {
    ...row,
    url,
    headers,
    manifest,
    revisions,
    overrides: servesTheSame ? row.overrides : {},
  });
  tables.refreshServices();
  recordReleases(context, { before: row, after: tables.deployments.get(id), cause: "replacement" });
  context.effects.push({ kind: "deployments-changed" });
  return { ok: true, detail: { id } };
}

export function removeDeployment(context: ApplyContext, record: RemoveDeploymentRecord): ApplyOutcome {
  const { tables } = context;
  const row = tables.deployments.get(record.id);
  if (row === undefined) return rejectRecord("deployment-not-found", `There is no deployment ${record.id}`);
  const message = record.force ? undefined : describeUse(tables, row);
  if (message !== undefined) return rejectRecord("deployment-in-use", message);
  tables.deployments.delete(record.id);
  resetBreaker(context, record.id);
  tables.refreshServices();
  recordReleases(context, { before: row, after: undefined, cause: "removal" });
  context.effects.push({ kind: "deployments-changed" });
  return { ok: true };
}

/** The maximum number of services named in a message. */
const NAMES_MAX = 5;

/** Describes what uses a deployment, what removing it would cause, and what to do first. Returns undefined if it is unused. */
function describeUse(tables: Tables, { id, live }: Readonly<DeploymentRow>): string | undefined {
  const uses: string[] = [];
  const losses: string[] = [];
  const remedies: string[] = [];
  const served = tables.hasBehavior("protectCurrentDeployment")
    ? [...tables.services].filter(([, { deployment }]) => deployment === id).map(([name]) => name)
    : [];
  // Sort to keep the message deterministic. The order of `tables.services` depends on whether the tables were loaded from a
  // checkpoint.
  served.sort();
  if (served.length > 0) {
    const isElsewhere = (name: string): boolean => isServedByAnother(tables, id, name);
    const lost = served.filter((name) => !isElsewhere(name));
    const older = served.filter(isElsewhere);
    uses.push(`new calls to ${formatNames(served)} are routed to it`);
    if (lost.length > 0)
      losses.push(
        `calls to ${formatNames(lost)} would be rejected, and their pending invocations could not start`,
      );
    if (older.length > 0)
      losses.push(`calls to ${formatNames(older)} would be routed to an older deployment`);
    remedies.push("register another deployment for these services");
  }
  if (live > 0) {
    uses.push(`${live} in-flight ${live === 1 ? "invocation is" : "invocations are"} pinned to it`);
    losses.push(live === 1 ? "that invocation would be paused" : "those invocations would be paused");
    remedies.push("wait for it to drain or resume its invocations on another deployment");
  }
  if (uses.length === 0) return undefined;
  return `${id} is in use: ${uses.join(", and ")}. If it were removed, ${losses.join(", and ")}. First ${remedies.join(", then ")}. To remove it anyway, use force`;
}

function isServedByAnother(tables: Tables, id: string, service: string): boolean {
  for (const [other, row] of tables.deployments.loaded())
    if (other !== id && row?.manifest.services.some(({ name }) => name === service) === true) return true;
  return false;
}

function formatNames(names: readonly string[]): string {
  const formatted = names.slice(0, NAMES_MAX).map((name) => `"${name}"`);
  const others = names.length - formatted.length;
  return others === 0 ? formatted.join(", ") : `${formatted.join(", ")} and ${others} more`;
}
