import { TerminalError } from "@holdfast/sdk/v1";

import { DEFAULT_APP_SETTINGS } from "./app-settings.ts";
import type { BuildRecord } from "./build-record.ts";
import type { PortGuess } from "./image-ports.ts";
import type { BuildResult } from "./interfaces/builder.ts";
import type { InstanceSpec, Region, ResourceRequests } from "./interfaces/region.ts";
import { resolveK8sPatch } from "./patch-resolution/resolve-kubernetes-patch.ts";
import type { K8sServiceLinks } from "./service-discovery.ts";
import { workerInstanceIds, type AppWorker } from "./workers.ts";

/** The result of building a source. Contains everything needed to run it, now or at any later time. */
export interface RunPlan extends Omit<
  BuildResult,
  "artifact" | "warnings" | "isCached" | "variableUse" | "skippedCache" | "embeddedLinks" | "committedUrls"
> {
  /** Digest of the artifact. */
  readonly artifact: string;
  /** Absent for an external image, and for builds up to release 0.5. */
  readonly build?: BuildRecord;
  /** Takes the place of `release` in a deployment that reuses an artifact without running the command. */
  readonly omittedRelease?: string;
  /** Set if Slipway had to choose among several ports. */
  readonly portGuess?: PortGuess;
  /** The workers. They run in the deployment's first region while it is live. */
  readonly workers?: readonly AppWorker[];
  /**
   * The warnings from `resolveK8sPatch`. Always set, possibly to an empty list, if `settings.kubernetes` has been resolved.
   * Plans from earlier Slipway releases do not have this field.
   */
  readonly patchWarnings?: readonly string[];
  /** Set if the source or an inherited patch came from a pull request. Deployments that reuse the artifact copy it, in any environment. */
  readonly isPullRequest?: true;
  readonly regions: readonly string[];
  /** Set if one of the regions had edge replicas when the deployment was planned. */
  readonly discovery?: K8sServiceLinks;
  /**
   * The default resource requests by region name. They are fixed when the deployment is planned, because a later change
   * would restart its pods.
   */
  readonly defaultRequests?: Readonly<Record<string, ResourceRequests>>;
}

/**
 * Creates the plan for a build. `all` holds the existing regions. If the settings name no region, uses the first one that
 * can run the deployment.
 */
export function createRunPlan(built: BuildResult, all: readonly Pick<Region, "name" | "takes">[]): RunPlan {
  const regions = all.map(({ name }) => name);
  const { artifact, image, imageConfig, start, folder, release } = built;
  const able = all.find(({ takes }) => takes !== (image === undefined ? "images" : "folders"));
  const requested = built.settings.regions ?? (able === undefined ? regions.slice(0, 1) : [able.name]);
  const unknown = requested.find((name) => !regions.includes(name));
  if (unknown !== undefined) {
    throw new TerminalError(`There is no region "${unknown}". Available regions: ${regions.join(", ")}.`, {
      code: "no_region",
      status: 422,
    });
  }
  const cluster = all.find(({ name, takes }) => takes === "images" && requested.includes(name));
  if (image === undefined && cluster !== undefined) throw imageRequiredError(cluster.name);
  const {
    settings,
    workers,
    portGuess,
    warnings: patchWarnings,
  } = resolveK8sPatch(built, cluster !== undefined);
  return {
    artifact: artifact.digest,
    start,
    settings,
    regions: requested,
    ...(image === undefined ? {} : { image }),
    ...(imageConfig === undefined ? {} : { imageConfig }),
    ...(portGuess && { portGuess }),
    ...(built.externalSettings && { externalSettings: built.externalSettings }),
    ...(folder === undefined ? {} : { folder }),
    ...(release === undefined ? {} : { release }),
    ...(workers === undefined ? {} : { workers }),
    ...(settings.kubernetes === undefined ? {} : { patchWarnings }),
  };
}

export function imageRequiredError(region: string): TerminalError {
  return new TerminalError(`The region "${region}" is in a cluster, which runs only images.`, {
    code: "image_required",
    status: 422,
  });
}

/** Returns the part of an instance spec that only clusters need. */
export function k8sInstanceSpec(
  { image, imageConfig, patchWarnings, discovery, defaultRequests, isPullRequest, settings }: RunPlan,
  { project, environment }: { readonly project: string; readonly environment: string },
): Pick<InstanceSpec, "cluster"> {
  if (image === undefined) return {};
  const patch = settings.kubernetes;
  const patched = patch && { patch, ...(patchWarnings === undefined && { hasLegacyPatch: true }) };
  return {
    cluster: {
      ...imageConfig,
      place: `${project}/${environment}`,
      ...(isPullRequest && { isPullRequest }),
      ...patched,
      ...(discovery && { discovery }),
      ...(defaultRequests && { defaultRequests }),
    },
  };
}

/** Returns the settings and limits that apply to every program of the plan. */
export function baseInstanceSpec({
  settings,
  imageConfig,
  portGuess,
}: RunPlan): Pick<InstanceSpec, "graceMs" | "memoryBytes" | "cpus" | "port" | "portGuess" | "imageConfig"> {
  const { graceMs, memoryBytes, cpus, port } = settings;
  return Object.fromEntries(
    Object.entries({ graceMs, memoryBytes, cpus, port, portGuess, imageConfig }).filter(
      ([, value]) => value !== undefined,
    ),
  );
}

/** Returns the plan's total number of instances while it is live. */
export function countPlannedInstances({ regions, settings, workers }: RunPlan): number {
  return regions.length * settings.instances + workerInstanceIds(workers).length;
}

/** Returns a command as the user wrote it, without the environment prefix that the build added. */
export function stripEnvScript(command: string): string {
  return command.replace(/^\. \.\/\S+\/environment\.sh; /, "");
}

/** Adds the prefix that the build added to its own commands, for example to activate Python's virtual environment. */
export function withEnvScript({ start }: RunPlan, command: string): string {
  return start.slice(0, start.length - stripEnvScript(start).length) + command;
}

export function parseRunPlan(text: string | null): RunPlan | undefined {
  if (text === null) return undefined;
  const plan = JSON.parse(text) as RunPlan;
  // Plans from earlier Slipway versions lack some settings.
  return { ...plan, settings: { ...DEFAULT_APP_SETTINGS, ...plan.settings } };
}

export function regionFailuresMax({ settings, regions }: RunPlan): number {
  return settings.ready === "all but one" && regions.length > 1 ? 1 : 0;
}
