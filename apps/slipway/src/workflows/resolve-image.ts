import { TerminalError, type Context, type RetryOptions } from "@holdfast/sdk";

import { readRow } from "../database/queries.ts";
import type { DeploymentSource } from "../model/deployment-source.ts";
import { storedImageName } from "../model/image-name.ts";
import { withWarnings } from "../model/image-warnings.ts";
import { StoreUnavailableError } from "../model/interfaces/blobs.ts";
import type { BuildResult } from "../model/interfaces/builder.ts";
import { RegistryUnavailableError } from "../model/interfaces/images.ts";
import { createRunPlan } from "../model/run-plan.ts";
import { trackedStep, type Dependencies } from "./dependencies.ts";
import { advanceStatus, storePlan } from "./deployment-rows.ts";
import { findPreviousVersion, settingsWarnings } from "./inherited-settings.ts";
import { storeFailure } from "./store-retry.ts";

/** Retries for about 15 minutes. */
const RETRY = { attempts: 36, initial: "1s", max: "30s" } as const satisfies RetryOptions;

/** The resolved image. `inheritance` is a phrase that lists the settings inherited from the previous deployment. */
type ResolvedImage = BuildResult & { readonly inheritance?: string };

/**
 * Resolves a deployment's image to a digest. For image deployments, this step takes the place of the upload and build steps.
 * The tag is never read again.
 */
export function resolveImage(ctx: Context, deps: Dependencies, deployment: string): Promise<ResolvedImage> {
  const { database, images, clock } = deps;
  return trackedStep(
    ctx,
    deps,
    {
      deployment,
      name: "image",
      isOnce: true,
      retry: RETRY,
      describe: ({ image = "", inheritance = "", warnings }) => withWarnings(image + inheritance, warnings),
    },
    async ({ signal, attempt }): Promise<ResolvedImage> => {
      const row = await readRow(database.read, "deployment", deployment, ["source"]);
      const source = JSON.parse(row.source) as Extract<DeploymentSource, { readonly kind: "image" }>;
      await database.change((change) => advanceStatus(change, deployment, "queued", "building", clock.now()));
      const predecessor = await findPreviousVersion(deps, deployment, source);
      const requested = { ...source, ...(predecessor && { inherited: predecessor.inherited }) };
      const built = await images.adopt(requested, deployment, signal).catch((error: unknown) => {
        if (attempt < RETRY.attempts) throw error;
        if (error instanceof StoreUnavailableError) throw storeFailure(error);
        if (!(error instanceof RegistryUnavailableError)) throw error;
        throw new TerminalError(error.message, { code: "registry_unavailable", status: 503 });
      });
      await storePlan(deps, deployment, built, {
        sourceDigest: storedImageName(built.image ?? "").reference,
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
