import { hasAccountName, resolveUser } from "./image-user.ts";
import type { Plan } from "./plan.ts";

/** The fields of an image that have another effect in a cluster than under Docker. */
export function clusterImageWarnings({ imageConfig = {}, settings }: Plan): readonly string[] {
  const { user = "", account, healthcheck, volumes } = imageConfig;
  const known = account ?? (hasAccountName(user) ? undefined : resolveUser(user, { passwd: "", group: "" }));
  const warnings = [
    ...(known?.warnings ?? [
      `Slipway could not read the image's /etc/passwd to verify that USER "${user}" is not root. Use a numeric USER.`,
    ]),
  ];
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

/** The description of a step, followed by its warnings. */
export function withWarnings(text: string, warnings: readonly string[] = []): string {
  const shown = [...new Set(warnings)].map((warning) => `Warning: ${warning}`).join(" ");
  return [text, shown].filter((part) => part !== "").join(". ");
}
