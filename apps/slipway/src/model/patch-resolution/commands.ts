/** Decides how the `command` and `args` of a patch combine with the start command of a process. */

import type { BuildResult } from "../interfaces/builder.ts";
import type { PatchedPod } from "../patch/allowed-fields.ts";
import { APP_CONTAINER, appContainers, selectPatches, type PatchDocument } from "../patch/cluster-patch.ts";
import { isCompleteManifest } from "../patch/manifest-to-patch.ts";
import type { ParsedManifest } from "../patch/read-patch.ts";

export interface ResolvedCommands {
  /** Default documents. They are merged first, so the patch can override them. */
  readonly defaults: readonly PatchDocument[];
  readonly warnings: readonly string[];
}

export function resolveCommands(documents: readonly ParsedManifest[], built: BuildResult): ResolvedCommands {
  const patch = documents.map(({ document }) => document);
  const defaults: PatchDocument[] = [];
  const warnings: string[] = [];
  for (const { name, start } of [{ name: "web", start: built.start }, ...(built.workers ?? [])]) {
    const own = selectPatches(patch, "Deployment", name).filter(
      ({ metadata }) => (metadata?.name ?? "web") === name,
    );
    const complete = documents
      .filter(({ document, source }) => own.includes(document) && isCompleteManifest(source))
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
      ...(usesEntrypoint && { containers: [{ name: APP_CONTAINER, command: null }] }),
    };
    defaults.push({
      kind: "Deployment",
      metadata: { name },
      spec: { template: { spec: spec as PatchedPod } },
    });
  }
  return { defaults, warnings };
}

function sets(documents: readonly PatchDocument[], field: string): boolean {
  const values = appContainers(documents).map((app) => (app as Readonly<Record<string, unknown>>)[field]);
  const last = values.findLast((value) => value !== undefined);
  return Array.isArray(last) && last.length > 0;
}
