/**
 * A pushed image has no slipway.json, so it inherits the settings of the version that it replaces. Settings that still
 * differ between the two versions are reported as warnings.
 */

import { findRow, selectDeployment } from "../database/queries.ts";
import type { DeploymentSource } from "../model/deployment-source.ts";
import { parsePlan, type RunPlan } from "../model/run-plan.ts";
import { diffVersions } from "../model/version-diff.ts";
import type { Dependencies } from "./dependencies.ts";

type ImageSource = Extract<DeploymentSource, { readonly kind: "image" }>;

/** Settings that affect only the build or the choice of project. */
const NOT_INHERITED = new Set(["$schema", "name", "install", "build", "static", "dockerfile"]);

export interface PreviousVersion {
  readonly id: string;
  readonly plan: RunPlan;
  readonly inherited: Readonly<Record<string, unknown>>;
}

/** Returns the version to compare an image with, or undefined if the image comes with its own settings. */
export async function findPreviousVersion(
  { database }: Dependencies,
  deployment: string,
  { tag, settings, settingsFrom }: ImageSource,
): Promise<PreviousVersion | undefined> {
  if (settings !== undefined) return undefined;
  const place = await selectDeployment(database.read, deployment)
    .select("environment.liveId")
    .executeTakeFirst();
  for (const id of [settingsFrom, place?.liveId]) {
    const row = await findRow(database.read, "deployment", id ?? "", ["id", "plan", "source"]);
    const plan = parsePlan(row?.plan ?? null);
    if (row === undefined || plan === undefined) continue;
    const source = JSON.parse(row.source) as DeploymentSource;
    // Plans from older versions of Slipway have no `externalSettings`.
    const external = plan.externalSettings ?? (source.kind === "image" ? source.settings : undefined);
    const entries = tag === undefined && settingsFrom === undefined ? [] : Object.entries(external ?? {});
    return {
      id: row.id,
      plan,
      inherited: Object.fromEntries(entries.filter(([name]) => !NOT_INHERITED.has(name))),
    };
  }
  return undefined;
}

/**
 * Returns a warning that lists the settings that changed or were removed. Omits their values, because a command can contain
 * a password.
 */
export function settingsWarnings({ id, plan: before }: PreviousVersion, after: RunPlan): readonly string[] {
  const versionOf = (plan: RunPlan) => ({ sourceDigest: null, plan, variables: {} });
  const lost = diffVersions(versionOf(before), versionOf(after))
    .filter(({ name, change }) => change !== "added" && (name !== "start" || before.image !== undefined))
    .map(({ name, change }) => `${name} (${change})`);
  if (lost.length === 0) return [];
  return [
    `These settings differ from those of the previous deployment ${id}: ${lost.join(", ")}. To keep the previous values, add ` +
      "them to the image's slipway.json label, or run deploy --image in the folder that contains slipway.json.",
  ];
}
