/** Rules about deployments that several records share. */
import type { EndpointManifest } from "@holdfast/protocol";

import type { ApplyOutcome } from "../../effect.ts";
import type { Invocation, DeploymentRow } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";
import { rejectRecord } from "../core/rejections.ts";
import { checkRestateVersion } from "./restate-compatibility.ts";

/** Returns the reason why the invocation cannot continue on this deployment, or `undefined` if it can. */
export function checkCanRunOnDeployment(
  tables: Tables,
  deployment: string,
  { target, restateVersion }: Pick<Invocation, "target" | "restateVersion">,
): ApplyOutcome | undefined {
  const row = tables.deployments.get(deployment);
  if (row === undefined) return rejectRecord("deployment-not-found", `There is no deployment ${deployment}`);
  const service = row.manifest.services.find((candidate) => candidate.name === target.service);
  if (service?.handlers.some((handler) => handler.name === target.handler) !== true) {
    return rejectRecord(
      "handler-not-found",
      `Deployment ${deployment} does not serve ${target.service}/${target.handler}`,
    );
  }
  return checkRestateVersion(tables, deployment, restateVersion);
}

/**
 * Returns the manifest as the log stores it. An in-process manifest can contain values that JSON cannot represent. They must
 * be dropped now, because they would be missing when the log is replayed.
 */
export function toStoredManifest(manifest: EndpointManifest): EndpointManifest {
  return JSON.parse(JSON.stringify(manifest)) as EndpointManifest;
}

export function findDeploymentByUrl(tables: Tables, url: string): Readonly<DeploymentRow> | undefined {
  for (const [, row] of tables.deployments.loaded()) if (row !== undefined && row.url === url) return row;
  return undefined;
}

/** Returns the next revision of each service. The newest revision serves new invocations. */
export function nextRevisions(tables: Tables, manifest: EndpointManifest): Record<string, number> {
  const revisions: Record<string, number> = {};
  // A retired service may be routed to an earlier revision, so the routes do not show the highest one.
  const all = tables.deploymentRows().map((row) => row.revisions);
  for (const { name } of manifest.services)
    revisions[name] =
      1 +
      (tables.retirement(name) === undefined
        ? (tables.service(name)?.revision ?? 0)
        : Math.max(0, ...all.map((each) => (Object.hasOwn(each, name) ? (each[name] ?? 0) : 0))));
  return revisions;
}
