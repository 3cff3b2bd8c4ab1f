/**
 * Combines a patch with the build result. The outcome is stored in the plan, so a deployed version's configuration never
 * changes afterwards.
 */

import { toPortGuess, type PortGuess } from "../image-ports.ts";
import type { BuildResult } from "../interfaces/builder.ts";
import type { PodTemplatePatch } from "../patch/allowed-fields.ts";
import {
  selectPatches,
  k8sPatchError,
  K8S_PATCH_FILE,
  omit,
  APP_CONTAINER_NAME,
  containerPatches,
  type K8sPatch,
} from "../patch/kubernetes-patch.ts";
import { isFullK8sManifest } from "../patch/manifest-to-patch.ts";
import { k8sPatchHints, parseK8sPatch, type ParsedPatchDoc } from "../patch/parse-kubernetes-patch.ts";
import { assignPatchesToProcesses, checkWorkerImages } from "./assign-processes.ts";
import { chooseAppPort, checkTrafficPortProtocol, resolvePortNames } from "./ports.ts";
import {
  k8sManifestWarnings,
  serviceLinkWarnings,
  skippedK8sObjectWarnings,
  workerPatchWarnings,
} from "./warnings.ts";

const WARNINGS_MAX = 50;

export interface K8sPatchBuildSettings extends Pick<BuildResult, "settings" | "workers"> {
  readonly portGuess: PortGuess | undefined;
  /** The warnings, as complete sentences. */
  readonly warnings: readonly string[];
}

/** @throws TerminalError "settings_invalid" that lists all problems. */
export function resolveK8sPatch(built: BuildResult, hasCluster: boolean): K8sPatchBuildSettings {
  const { settings, workers = [] } = built;
  const { port: imagePort, otherPorts = [] } = built.imageConfig ?? {};
  const exposed = imagePort === undefined ? [] : [imagePort, ...otherPorts];
  const portGuess = settings.port === undefined ? toPortGuess(imagePort, exposed) : undefined;
  if (settings.kubernetes === undefined) return { ...built, portGuess, warnings: [] };
  const read = parseK8sPatch(settings.kubernetes);
  const assigned = assignPatchesToProcesses(
    read,
    workers.map(({ name }) => name),
  );
  const documents = assigned.map((each) => resolvePortNames(each, assigned));
  const patch = documents.map(({ document }) => document);
  const commands = resolveCommands(documents, built);
  const kubernetes = [...commands.defaults, ...patch].map((each) =>
    each.spec ? { ...each, spec: omit(each.spec, ["replicas"]) } : each,
  );
  if (!hasCluster) {
    const unused = `${K8S_PATCH_FILE} has no effect, because no region of this deployment is in a cluster.`;
    const warnings = patch.length > 0 ? [unused] : [];
    return { ...built, settings: { ...settings, kubernetes }, portGuess, warnings };
  }
  const ports = chooseAppPort(documents, read.skipped, { setting: settings.port, exposed });
  const port = settings.port ?? ports.port ?? imagePort;
  const findings = [
    checkTrafficPortProtocol(documents, read.skipped, port, settings.protocol),
    checkWorkerImages(documents, built.image),
  ];
  const problems = findings.flatMap((each) => each.problems);
  if (problems.length > 0) throw k8sPatchError(problems, k8sPatchHints(read.documents));
  const warnings = [
    ...findings.flatMap((each) => each.warnings),
    ...ports.warnings,
    ...commands.warnings,
    ...serviceLinkWarnings(patch, built),
    ...documents.flatMap((each) =>
      [...each.warnings, ...k8sManifestWarnings(each, patch, built)].map(
        (warning) => `${each.label}: ${warning}`,
      ),
    ),
    ...skippedK8sObjectWarnings(read.skipped),
  ];
  const countOf = (process: string, configured: number): number => {
    const count = replicaCount(patch, process) ?? configured;
    if (count !== configured)
      warnings.push(
        `spec.replicas changes "instances" of the process "${process}" from ${configured} to ${count}.`,
      );
    return count;
  };
  const instances = countOf("web", settings.instances);
  const counted = workers.map((worker) => ({ ...worker, count: countOf(worker.name, worker.count) }));
  warnings.unshift(...workerPatchWarnings(patch, counted));
  const omitted = warnings.length - WARNINGS_MAX;
  if (omitted > 0) warnings.splice(WARNINGS_MAX, omitted, `${omitted} more warnings are not shown.`);
  return {
    settings: { ...settings, kubernetes, instances, ...(ports.port !== undefined && { port: ports.port }) },
    ...(built.workers !== undefined && { workers: counted }),
    portGuess: ports.guess,
    warnings: warnings.map((warning) => `${K8S_PATCH_FILE}: ${warning}`),
  };
}

/** Returns a process's replica count. The count in a shared document applies only to the server. */
function replicaCount(patch: readonly K8sPatch[], process: string): number | undefined {
  return selectPatches(patch, "Deployment", process)
    .filter(({ metadata }) => (metadata?.name ?? "web") === process)
    .findLast(({ spec }) => spec?.replicas !== undefined)?.spec?.replicas;
}

interface ResolvedCommands {
  /** Default documents. They are merged first, so the patch can override them. */
  readonly defaults: readonly K8sPatch[];
  readonly warnings: readonly string[];
}

/** Decides how the `command` and `args` of a patch combine with the start command of a process. */
function resolveCommands(documents: readonly ParsedPatchDoc[], built: BuildResult): ResolvedCommands {
  const patch = documents.map(({ document }) => document);
  const defaults: K8sPatch[] = [];
  const warnings: string[] = [];
  for (const { name, start } of [{ name: "web", start: built.start }, ...(built.workers ?? [])]) {
    const own = selectPatches(patch, "Deployment", name).filter(
      ({ metadata }) => (metadata?.name ?? "web") === name,
    );
    const complete = documents
      .filter(({ document, source }) => own.includes(document) && isFullK8sManifest(source))
      .map(({ document }) => document);
    const hasCommand = sets(own, "command");
    const usesEntrypoint = !hasCommand && sets(complete, "args");
    const target = `the start command of the process "${name}"`;
    if (start && hasCommand) warnings.push(`The container's command replaces ${target}.`);
    else if (start && usesEntrypoint)
      warnings.push(`The image's ENTRYPOINT with the container's args replaces ${target}.`);
    else if (start && sets(own, "args"))
      warnings.push(`The container's args are appended to ${target}. To replace it, set "command".`);
    // Do not pass PORT to this worker. A worker that reads PORT would listen on the web server's port instead of the port
    // that its probes use.
    if (complete.length > 0 && name !== "web")
      defaults.push({ kind: "Deployment", metadata: { name }, omitsPort: true });
    if (complete.length === 0 || (start && !hasCommand && !usesEntrypoint)) continue;
    // A complete manifest is written for kubectl and expects its command to run as PID 1, so do not share the process
    // namespace. `command: null` removes Slipway's own command.
    const spec = {
      shareProcessNamespace: false,
      ...(usesEntrypoint && { containers: [{ name: APP_CONTAINER_NAME, command: null }] }),
    };
    defaults.push({
      kind: "Deployment",
      metadata: { name },
      spec: { template: { spec: spec as PodTemplatePatch } },
    });
  }
  return { defaults, warnings };
}

function sets(documents: readonly K8sPatch[], field: string): boolean {
  const values = containerPatches(documents).map((app) => (app as Readonly<Record<string, unknown>>)[field]);
  const last = values.findLast((value) => value !== undefined);
  return Array.isArray(last) && last.length > 0;
}
