import { errorSummary } from "./error-messages.ts";
import { portGuessText } from "./image-ports.ts";
import { needsPasswdLookup, noImageUserWarning, findImageUser } from "./image-user.ts";
import { containerPatches, selectPatches, objectAtPath, type K8sPatch } from "./patch/kubernetes-patch.ts";
import type { RunPlan } from "./run-plan.ts";

/** Returns warnings about image fields that behave differently in a cluster than under Docker. */
export function clusterImageWarnings({
  imageConfig = {},
  portGuess,
  settings,
  workers = [],
}: RunPlan): readonly string[] {
  const { user = "", account, healthcheck, volumes } = imageConfig;
  const [name = "", group = ""] = user.split(":");
  // Only plans from earlier releases have a user name without an account.
  const known =
    account ?? (needsPasswdLookup(name) ? undefined : findImageUser(name, { passwd: "", group: "" }));
  const warnings = [
    ...(known?.warnings ?? [
      `Slipway has not verified that the image's USER "${name}" is not root. Redeploy this version to verify it.`,
    ]),
  ];
  const processes = ["web", ...workers.map((worker) => worker.name)];
  if (name === "" && !processes.every((process) => choosesUser(process, settings.kubernetes)))
    warnings.push(noImageUserWarning());
  if (account === undefined && group !== "")
    warnings.push(
      `The group "${group}" of the image's USER may not apply in a cluster. Set securityContext.runAsGroup in the patch.`,
    );
  if (portGuess !== undefined) warnings.push(`${portGuessText(portGuess)}.`);
  if (healthcheck !== undefined && settings.health === undefined)
    warnings.push(
      'Kubernetes does not run the image\'s HEALTHCHECK. Set "health" in slipway.json, or add a probe.',
    );
  if (volumes !== undefined) {
    warnings.push(
      `In a cluster, files in the image's VOLUME ${volumes.join(", ")} are lost with the pod unless a persistent volume is mounted there.`,
    );
  }
  return warnings;
}

function choosesUser(process: string, patch: readonly K8sPatch[] = []): boolean {
  const documents = selectPatches(patch, "Deployment", process);
  return [...documents.map(({ spec }) => spec?.template?.spec), ...containerPatches(documents)].some(
    (each) => objectAtPath(each, "securityContext")["runAsUser"] !== undefined,
  );
}

/** Returns the warning to show when Slipway could not check for warnings. */
export function imageCheckFailedWarning(error: unknown): readonly string[] {
  return [`Slipway could not check for warnings: ${errorSummary(error)}`];
}

/** Returns a step's description followed by its warnings. Warnings are separated by newlines. */
export function withWarningLines(text: string, warnings: readonly string[] = []): string {
  const formatted = [...new Set(warnings)].map((warning) => `Warning: ${warning}`).join("\n");
  return [text, formatted].filter((part) => part !== "").join(". ");
}
