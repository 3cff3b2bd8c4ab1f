import { TerminalError, type Context, type RetryOptions } from "@holdfast/sdk/v1";

import { findDbRow, requireRowById, deploymentQuery } from "../database/queries.ts";
import { diffDeployments } from "../model/deployment-diff.ts";
import type { DeploymentSource } from "../model/deployment-source.ts";
import { parseStoredImageName } from "../model/image-name.ts";
import { withWarningLines } from "../model/image-warnings.ts";
import { StoreUnavailableError } from "../model/interfaces/blobs.ts";
import type { BuildResult } from "../model/interfaces/builder.ts";
import { RegistryUnavailableError } from "../model/interfaces/images.ts";
import { createRunPlan, parseRunPlan, type RunPlan } from "../model/run-plan.ts";
import { artifactStoreFailure } from "./artifact-store-retry.ts";
import { type WorkflowDeps, runDeployStep } from "./dependencies.ts";
import { advanceDeploy, storeAppRunPlan } from "./deployment-rows.ts";

/** Retries for about 15 minutes. */
const RETRY = { attempts: 36, initial: "1s", max: "30s" } as const satisfies RetryOptions;

/** The resolved image. `inheritance` is a phrase that lists the settings inherited from the previous deployment. */
type ResolvedImage = BuildResult & { readonly inheritance?: string };

/**
 * Resolves a deployment's image to a digest. For image deployments, this step takes the place of the upload and build steps.
 * The tag is never read again.
 */
export function resolveImage(ctx: Context, deps: WorkflowDeps, deployment: string): Promise<ResolvedImage> {
  const { database, images, clock } = deps;
  return runDeployStep(
    ctx,
    deps,
    {
      deployment,
      name: "image",
      isOnce: true,
      retry: RETRY,
      describe: ({ image = "", inheritance = "", warnings }) =>
        withWarningLines(image + inheritance, warnings),
    },
    async ({ signal, attempt }): Promise<ResolvedImage> => {
      const row = await requireRowById(database.read, "deployment", deployment, ["source"]);
      const source = JSON.parse(row.source) as ImageSource;
      await database.change((change) => advanceDeploy(change, deployment, "queued", "building", clock.now()));
      const predecessor = await findPreviousVersion(deps, deployment, source);
      const requested = { ...source, ...(predecessor && { inherited: predecessor.inherited }) };
      const built = await images.adopt(requested, deployment, signal).catch((error: unknown) => {
        if (attempt < RETRY.attempts) throw error;
        if (error instanceof StoreUnavailableError) throw artifactStoreFailure(error);
        if (!(error instanceof RegistryUnavailableError)) throw error;
        throw new TerminalError(error.message, { code: "registry_unavailable", status: 503 });
      });
      const inheritsPatch = built.externalSettings?.["kubernetes"] !== undefined;
      await storeAppRunPlan(deps, deployment, built, {
        ...(inheritsPatch && predecessor?.plan.isPullRequest && { isPullRequest: true }),
        sourceDigest: parseStoredImageName(built.image ?? "").reference,
      });
      if (predecessor === undefined) return built;
      const warnings = [
        ...(built.warnings ?? []),
        ...settingsWarnings(predecessor, createRunPlan(built, deps.regions)),
      ];
      const names = Object.keys(built.externalSettings ?? {}).join(", ");
      return {
        ...built,
        warnings,
        ...(names !== "" && { inheritance: `, with ${names} from ${predecessor.id}` }),
      };
    },
  );
}

// A pushed image has no slipway.json, so it inherits the settings of the version that it replaces. Settings that still
// differ between the two versions are reported as warnings.

type ImageSource = Extract<DeploymentSource, { readonly kind: "image" }>;

/** Settings that affect only the build or the choice of project. */
const NOT_INHERITED = new Set(["$schema", "name", "install", "build", "static", "dockerfile", "context"]);

export interface PreviousImageDeployment {
  readonly id: string;
  readonly plan: RunPlan;
  readonly inherited: Readonly<Record<string, unknown>>;
}

/** Returns the version to compare an image with, or undefined if the image comes with its own settings. */
async function findPreviousVersion(
  { database }: WorkflowDeps,
  deployment: string,
  { tag, settings, settingsFrom }: ImageSource,
): Promise<PreviousImageDeployment | undefined> {
  if (settings !== undefined) return undefined;
  const target = await deploymentQuery(database.read, deployment)
    .select("environment.liveId")
    .executeTakeFirst();
  for (const id of [settingsFrom, target?.liveId]) {
    const row = await findDbRow(database.read, "deployment", id ?? "", ["id", "plan", "source"]);
    const plan = parseRunPlan(row?.plan ?? null);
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
function settingsWarnings({ id, plan: before }: PreviousImageDeployment, after: RunPlan): readonly string[] {
  const versionOf = (plan: RunPlan) => ({ sourceDigest: null, plan, variables: {} });
  const lost = diffDeployments(versionOf(before), versionOf(after))
    .filter(({ name, change }) => change !== "added" && (name !== "start" || before.image !== undefined))
    .map(({ name, change }) => `${name} (${change})`);
  if (lost.length === 0) return [];
  return [
    `These settings differ from those of the previous deployment ${id}: ${lost.join(", ")}. To keep the previous values, add ` +
      "them to the image's slipway.json label, or run deploy --image in the folder that contains slipway.json.",
  ];
}
