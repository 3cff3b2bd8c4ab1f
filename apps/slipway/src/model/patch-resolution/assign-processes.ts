/** Decides which process each document of a patch is for. */

import {
  objectAtPath,
  k8sPatchError,
  omit,
  type JsonRecord,
  type K8sPatch,
} from "../patch/kubernetes-patch.ts";
import {
  findAppContainer,
  imageBaseName,
  isFullK8sManifest,
  renameAppContainer,
  type K8sPatchFindings,
} from "../patch/manifest-to-patch.ts";
import { k8sPatchHints, type ParsedPatchDoc, type ParsedK8sPatch } from "../patch/parse-kubernetes-patch.ts";

/**
 * Returns the documents, each with its name replaced by the name of the process that it applies to.
 *
 * @throws TerminalError "settings_invalid" if a document matches no process. Ignoring such a document could silently drop a
 * resource limit or a node selector.
 */
export function assignPatchesToProcesses(
  read: ParsedK8sPatch,
  workers: readonly string[],
): readonly ParsedPatchDoc[] {
  const processes = ["web", ...workers];
  const deployments = read.documents.filter(({ document }) => document.kind === "Deployment");
  const complete = deployments.filter(({ source }) => isFullK8sManifest(source));
  const byName = processesByName(deployments, processes);
  const processOf = (name: unknown): string | undefined =>
    processes.find((each) => each === name) ?? byName.get(name);
  const problems: string[] = [];
  const assigned = read.documents.flatMap((each): readonly ParsedPatchDoc[] => {
    const target = targetName(each, complete);
    const process =
      processOf(target ?? "web") ?? (deployments.length + workers.length === 0 ? "web" : undefined);
    if (process === undefined || (process === "web" && each.document.spec?.replicas === 0)) {
      problems.push(
        process === undefined
          ? `${each.label}: Slipway cannot tell which process this document is for. Name it after one of the processes (${processes.join(", ")}), add a worker with its name under "processes" in slipway.json, or remove it. Workers run the deployed image, so apply a Deployment of other software with kubectl instead.`
          : `${each.label}: spec.replicas must be at least 1 for the web process.`,
      );
      return [];
    }
    const isServer = process === "web" && complete.includes(each);
    if (target === undefined && !isServer) return [each];
    const owner = complete.find(({ document }) => document.metadata?.name === target);
    const renamed = renameAppContainer(each.document, owner?.appName) as K8sPatch;
    const document = { ...renamed, metadata: { ...renamed.metadata, name: process } };
    const isRenamed = document.kind === "Deployment" && target !== undefined && target !== process;
    const warnings = isRenamed
      ? [`Slipway renames this Deployment and uses it for the process "${process}".`, ...each.warnings]
      : each.warnings;
    if (!isServer) return [{ ...each, document, warnings }];
    const own = complete.map((other) => processOf(other.document.metadata?.name));
    const sharedWith = ["release", ...workers.filter((worker) => !own.includes(worker))];
    return splitLabels({ ...each, document: { ...document, sharedWith }, warnings }, read.skipped);
  });
  if (problems.length > 0) throw k8sPatchError(problems, k8sPatchHints(read.documents));
  return assigned;
}

/**
 * Reports workers whose complete manifest specifies a different image than the web process. Slipway runs the deployed image
 * for every process, so the worker's own image would be ignored.
 */
export function checkWorkerImages(
  documents: readonly ParsedPatchDoc[],
  deployed: string | undefined,
): K8sPatchFindings {
  const findings: K8sPatchFindings = { problems: [], warnings: [] };
  const complete = documents
    .filter(({ source }) => isFullK8sManifest(source))
    .map(({ label, source, document }) => ({
      label,
      isServer: document.metadata?.name === "web",
      image: findAppContainer(source, new Set())?.["image"],
    }));
  const server = complete.find(({ isServer }) => isServer)?.image;
  for (const { label, isServer, image } of complete) {
    if (isServer || image === undefined || image === server) continue;
    const isRelated = [server, deployed].some((each) => imageBaseName(each) === imageBaseName(image));
    if (isRelated && server === undefined) continue;
    const fact = `${label}: Its image ${JSON.stringify(image)} differs from the server's, but Slipway runs every worker with the deployed image.`;
    const advice =
      "If it needs its own image, remove this document and its worker, and apply it with kubectl.";
    if (isRelated || server === undefined) findings.warnings.push(`${fact} ${advice}`);
    else findings.problems.push(`${fact} ${advice} Otherwise, give it the server's image.`);
  }
  return findings;
}

/**
 * Maps Deployment names to processes. "shop-mail" maps to the worker "mail". If exactly one other name remains, it maps to
 * the web process.
 */
function processesByName(
  deployments: readonly ParsedPatchDoc[],
  processes: readonly string[],
): ReadonlyMap<unknown, string> {
  const longestFirst = processes.toSorted((one, other) => other.length - one.length);
  const byName = new Map<unknown, string>();
  const remaining = new Set<string>();
  const taken = new Set<string>();
  const complete = deployments.filter(({ source }) => isFullK8sManifest(source));
  for (const { document, source } of deployments) {
    const name = document.metadata?.name;
    if (name === undefined) continue;
    const process = longestFirst.find((each) => `-${name}`.endsWith(`-${each}`));
    const isComplete = isFullK8sManifest(source);
    if (process !== undefined && !(isComplete && taken.has(process))) {
      byName.set(name, process);
      if (isComplete) taken.add(process);
    }
    // In a partial document, an unknown name may be a misspelled worker.
    else if (isComplete || (processes.length === 1 && complete.length === 0)) remaining.add(name);
  }
  if (remaining.size === 1 && !taken.has("web")) byName.set([...remaining][0], "web");
  return byName;
}

function targetName({ source, document }: ParsedPatchDoc, complete: readonly ParsedPatchDoc[]): unknown {
  const { scaleTargetRef, selector } = objectAtPath(source, "spec");
  if (document.kind === "HorizontalPodAutoscaler" && scaleTargetRef !== undefined)
    return objectAtPath(scaleTargetRef)["name"];
  if (document.kind !== "PodDisruptionBudget" || selector === undefined) return document.metadata?.name;
  const selected = complete.filter((each) =>
    selectorMatchesPatch(objectAtPath(selector, "matchLabels"), each.document),
  );
  return (selected.length === 1 ? selected[0]?.document : document)?.metadata?.name;
}

export function selectorMatchesPatch(selector: JsonRecord, document: K8sPatch): boolean {
  const labels = objectAtPath(document, "spec", "template", "metadata", "labels");
  return Object.entries(selector).every(([name, value]) => labels[name] === value);
}

/** Moves the web process's selector labels into a separate document that does not apply to workers. */
function splitLabels(server: ParsedPatchDoc, skipped: readonly JsonRecord[]): readonly ParsedPatchDoc[] {
  const { document, source } = server;
  const { template = {} } = document.spec ?? {};
  const { labels = {} } = template.metadata ?? {};
  const selectors = [
    objectAtPath(source, "spec", "selector", "matchLabels"),
    ...skipped
      .map((each) => objectAtPath(each, "spec", "selector"))
      .filter((each) => selectorMatchesPatch(each, document)),
  ];
  const names = [...new Set(selectors.flatMap(Object.keys))].filter((name) => name in labels);
  if (names.length === 0 || document.sharedWith?.length === 1) return [server];
  const metadata = { ...template.metadata, labels: omit(labels, names) };
  const shared = { ...document, spec: { ...document.spec, template: { ...template, metadata } } };
  const selecting: K8sPatch = {
    kind: "Deployment",
    metadata: { name: "web" },
    spec: { template: { metadata: { labels } } },
    sharedWith: ["release"],
  };
  const warning = `Workers do not get the labels ${names.join(", ")}, so that no Service sends them traffic.`;
  return [
    { ...server, document: shared, warnings: [...server.warnings, warning] },
    { ...server, document: selecting, warnings: [] },
  ];
}
