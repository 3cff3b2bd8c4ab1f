/**
 * Deploys an existing artifact with an environment's current variables.
 *
 * Crash argument: the transaction that accepts the deployment also stores its plan, holds the artifact and records the build
 * step as done. The ordinary workflow then continues as it does after a restart, even on a replica of an earlier release.
 */

import type { DbReader, DbTransaction } from "../database/database.ts";
import { lockEnvironment, readEnvironmentState } from "../database/environment-state.ts";
import { recordCacheUser } from "../database/preview-cache-users.ts";
import { deploymentsOf, findDbRow, insertRow, requireRowById, updateRow } from "../database/queries.ts";
import { releaseRunToPreserve } from "../database/release-order.ts";
import { moveDeployStatus } from "../database/status-transition.ts";
import { recordDoneStep } from "../database/step-recorder.ts";
import { readCurrentVariables } from "../database/variables.ts";
import { changedBuildVariables, mayContainProductionLinks } from "../model/build-record.ts";
import {
  APPLY_TRIGGER,
  ARTIFACT_TRIGGER,
  type DeploymentSource,
  type ReleaseCommandChoice,
} from "../model/deployment-source.ts";
import { PRODUCTION } from "../model/environment-names.ts";
import { environmentPlan } from "../model/environment-plan.ts";
import { hiddenValueWarnings } from "../model/project-links.ts";
import { countPlannedInstances, parseRunPlan, type RunPlan } from "../model/run-plan.ts";
import { readBuildVariables } from "../workflows/app-identity.ts";
import { requireSidecarAccess, withDiscovery } from "../workflows/deployment-rows.ts";
import { RefusedError, type OperationDeps } from "./dependencies.ts";
import type { EnvironmentRef } from "./deploy-destinations.ts";
import type { CreateDeployInput, DeploymentOperations, StartedDeployment } from "./deployments.ts";
import {
  failedAttemptWarnings,
  readEarlierDeployment,
  type EarlierDeployment,
} from "./earlier-deployment.ts";

interface ReuseOptions extends Pick<
  CreateDeployInput,
  "actor" | "clientKey" | "scope" | "ifRevision" | "skipCanary"
> {
  /** Called if the artifact runs outside a container. Throws if the caller may not deploy such an artifact. */
  readonly requireHostExec: () => void;
}

interface DeployArtifactOptions extends ReuseOptions {
  readonly environment?: string;
  readonly allowBuildDifferences?: boolean;
  readonly releaseCommand?: ReleaseCommandChoice;
}

type BuiltDeployment = EarlierDeployment & { readonly plan: RunPlan };

export class ArtifactOperations {
  readonly #deps: OperationDeps;
  readonly #deployments: DeploymentOperations;

  constructor(deps: OperationDeps, deployments: DeploymentOperations) {
    this.#deps = deps;
    this.#deployments = deployments;
  }

  /** Deploys the live artifact again, without its release command. */
  async applyVariables(
    environment: string,
    { start = false, ...options }: ReuseOptions & { readonly start?: boolean },
  ): Promise<StartedDeployment> {
    const live = await this.#read(await findVersionToApply(this.#deps.database.read, environment, options));
    return this.#create(
      { ...live, plan: withReleaseChoice(live.plan, "skip") },
      {
        ...options,
        trigger: APPLY_TRIGGER,
        naming: "listed",
        check: async (change, target) => {
          const abandoned = await requireStableLiveVersion(change, environment, live, start);
          const differences = await this.#variableDifferences(change, live, target);
          return [
            ...differences.map(
              (text) =>
                `${text} To rebuild with the current values, run: slipway redeploy ${target.project} --env ${target.environment}`,
            ),
            ...abandoned,
            ...(await failedAttemptWarnings(change, target, live)),
          ];
        },
      },
    );
  }

  /** Deploys a deployment's artifact to an environment of its project. */
  async deploy(id: string, requested: DeployArtifactOptions): Promise<StartedDeployment> {
    const { environment = PRODUCTION, allowBuildDifferences = false, releaseCommand, ...options } = requested;
    const from = await this.#read(id);
    const plan = withReleaseChoice(from.plan, releaseCommand ?? "run");
    const source = { ...from.input.source, ...(releaseCommand && { releaseCommand }) };
    return this.#create(
      { ...from, plan, input: { ...from.input, source } },
      {
        ...options,
        environment,
        trigger: ARTIFACT_TRIGGER,
        check: async (change, target) => {
          const differences = [...(await this.#variableDifferences(change, from, target))];
          if (plan.build?.cache === "shared" && target.environment === PRODUCTION)
            differences.push("Other previews could write the cache that the build used.");
          if (plan.build?.cache === "unknown" && target.environment === PRODUCTION)
            differences.push(
              "An earlier Slipway release did not record which previews wrote the cache that the build used.",
            );
          if (differences.length > 0 && !allowBuildDifferences)
            throw new RefusedError(
              "build_differs",
              `The artifact of ${id} may differ from one built for ${target.environment}. ${differences.join(" ")}`,
              "To deploy it anyway, add --allow-build-differences. Otherwise, deploy its source.",
            );
          if (plan.release !== undefined && releaseCommand === undefined)
            await requireCurrentRelease(change, from, target);
          return plan.omittedRelease === undefined
            ? differences
            : [...differences, "The release command is skipped, as requested."];
        },
      },
    );
  }

  async #read(id: string): Promise<BuiltDeployment> {
    const { plan, ...earlier } = await readEarlierDeployment(this.#deps.database.read, id);
    if (plan !== undefined && earlier.wasLive) return { ...earlier, plan };
    throw new RefusedError(
      "conflict",
      `${id} has never been live, so its artifact is untested. Redeploy it instead.`,
    );
  }

  async #create(
    from: BuiltDeployment,
    {
      requireHostExec,
      ...options
    }: ReuseOptions & Pick<CreateDeployInput, "trigger" | "environment" | "naming" | "check">,
  ): Promise<StartedDeployment> {
    const scope = options.scope ?? from.input.scope;
    if (from.plan.image === undefined) requireHostExec();
    await requireSidecarAccess(this.#deps, scope, from.plan);
    return this.#deployments.create({
      ...from.input,
      ...options,
      scope,
      source: { ...from.input.source, artifactFrom: from.id },
      check: async (change, target) => [
        ...((await options.check?.(change, target)) ?? []),
        ...(await this.#linkWarnings(change, from, target)),
      ],
      onInserted: (change, started) => this.#attachArtifact(change, from, started),
    });
  }

  async #linkWarnings(
    reader: DbReader,
    { plan: { build } }: BuiltDeployment,
    { environmentId, environment, project }: EnvironmentRef,
  ): Promise<readonly string[]> {
    if (build === undefined) return [];
    const { secrets } = this.#deps;
    const current = await readCurrentVariables(reader, secrets, environmentId);
    const hidden = hiddenValueWarnings(build.committedUrls, current.links);
    if (!mayContainProductionLinks(secrets, build, current)) return hidden;
    return [
      ...hidden,
      "The artifact was not searched for links when it was built. If it contains a link, that link still reaches production. " +
        `To rebuild it, run: slipway redeploy ${project} --env ${environment}`,
    ];
  }

  async #attachArtifact(
    change: DbTransaction,
    from: BuiltDeployment,
    { id, source, projectId, environment }: StartedDeployment,
  ): Promise<void> {
    const { sourceDigest } = from;
    const at = this.#deps.clock.now();
    const { discovery: _outdated, ...portable } = from.plan;
    const plan = await withDiscovery(change, this.#deps.regions, id, portable);
    await updateRow(change, "deployment", id, {
      sourceDigest,
      plan: JSON.stringify(plan),
      instances: countPlannedInstances(plan),
    });
    for (const digest of new Set([plan.artifact, from.input.tree?.digest ?? plan.artifact]))
      await insertRow(change, "treeHolder", { tree: digest.slice(digest.indexOf(":") + 1), holder: id });
    await recordCacheUser(change, projectId, environment); // A release command can write the cache too.
    const note = `reused the artifact of ${from.id}${plan.image === undefined ? "" : `, ${plan.image}`}`;
    await recordDoneStep(change, id, source.kind === "image" ? "image" : "build", note, at);
    await moveDeployStatus(change, { deployment: id, from: ["queued"], to: "building", at });
  }

  async #variableDifferences(
    reader: DbReader,
    { plan, input }: BuiltDeployment,
    target: EnvironmentRef,
  ): Promise<readonly string[]> {
    const { secrets } = this.#deps;
    if (input.source.kind === "image") return [];
    if (plan.build === undefined)
      return ["The build's variables and cache are unknown, because an earlier Slipway release ran it."];
    const current = await readBuildVariables(this.#deps, reader, target.environmentId);
    const names = changedBuildVariables(secrets, plan.build, current);
    if (names.length === 0) return [];
    return [
      `These variables differ from those that the build was given: ${names.join(", ")}. The artifact keeps any value that the build embedded.`,
    ];
  }
}

function withReleaseChoice(plan: RunPlan, choice: ReleaseCommandChoice): RunPlan {
  const { omittedRelease, release = omittedRelease, ...rest } = plan;
  if (release === undefined) return rest;
  return choice === "run" ? { ...rest, release } : { ...rest, omittedRelease: release };
}

async function requireCurrentRelease(
  reader: DbReader,
  { id, sourceDigest, input }: BuiltDeployment,
  { environmentId, environment }: EnvironmentRef,
): Promise<void> {
  const newer = await releaseRunToPreserve(reader, environmentId, sourceDigest, input.source.suppliedAt);
  if (newer === undefined) return;
  throw new RefusedError(
    "release_outdated",
    `The release command of ${id} could undo the migration of ${newer} in ${environment}.`,
    "Add --release-command run or --release-command skip, or deploy a source that includes both changes.",
  );
}

/** Returns the live deployment. For a repeated request, returns the one that was live for the first request. */
async function findVersionToApply(
  reader: DbReader,
  environment: string,
  { clientKey }: ReuseOptions,
): Promise<string> {
  // Read in this order, because the first request's deployment can go live between the two queries.
  const { liveId } = await requireRowById(reader, "environment", environment, ["liveId"]);
  const first =
    clientKey === undefined
      ? undefined
      : await deploymentsOf(reader, environment)
          .select("source")
          .where("clientKey", "=", clientKey)
          .executeTakeFirst();
  const id = (first && (JSON.parse(first.source) as DeploymentSource).artifactFrom) ?? liveId;
  if (id !== null) return id;
  throw new RefusedError(
    "conflict",
    "The environment has no live version. Its next deployment gets the current variables.",
  );
}

/**
 * Ensures that no earlier request can replace or stop the live artifact, because the new deployment would undo that request.
 * Returns warnings about the deployments in flight that were already abandoned.
 */
async function requireStableLiveVersion(
  change: DbTransaction,
  environment: string,
  { id: live, plan: { artifact } }: BuiltDeployment,
  mayStart: boolean,
): Promise<readonly string[]> {
  await lockEnvironment(change, environment);
  const state = await readEnvironmentState(change, environment);
  const conflict = (reason: string): RefusedError =>
    new RefusedError("conflict", `The variables were not applied, because ${reason}`);
  if (state.live !== live) throw conflict("the live version has just changed. Try again.");
  const { next, replaced, abandoned } = environmentPlan(state);
  for (const { kind, deployment } of next === undefined ? replaced : [next, ...replaced]) {
    if (deployment === undefined)
      throw conflict(`the environment is being ${kind === "stop" ? "stopped" : "removed"}.`);
    const row = await findDbRow(change, "deployment", deployment, ["trigger", "plan"]);
    const onlyAppliesVariables =
      row?.trigger === APPLY_TRIGGER && parseRunPlan(row.plan)?.artifact === artifact;
    if (deployment === live || (kind === "deploy" && onlyAppliesVariables)) continue;
    throw conflict(
      `${deployment} is about to replace the live version. Try again when it has finished, or run: slipway cancel ${deployment}`,
    );
  }
  if (state.isStopped && !mayStart)
    throw conflict("the environment is stopped. To start it with the current variables, add --start.");
  // Otherwise, lifting the hold would let a newer version go live, only to be replaced by the older artifact.
  if (state.hold !== undefined && state.hold.upTo > state.overruledUpTo)
    await updateRow(change, "environment", environment, { overruledUpTo: state.hold.upTo });
  return abandoned.map(
    ({ deployment }) =>
      `${deployment} is still in flight, but will not go live. To release it, run: slipway redeploy ${deployment}`,
  );
}
