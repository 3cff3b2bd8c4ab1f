/** Updates a deployment in place, for invocations that are pinned to it and cannot continue at its current address. */
import type { ApplyOutcome } from "../effect.ts";
import type { UpdateDeploymentRecord } from "../log-record.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { rejectRecord } from "../rules/core/rejections.ts";
import { toStoredManifest, findDeploymentByUrl, nextRevisions } from "../rules/deployments/deployments.ts";
import { recordReleases } from "../rules/deployments/releases.ts";

/**
 * Applies the update. Existing services keep their revisions, so the update does not change which deployment is the newest.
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
