import { PRODUCTION } from "../model/environment-names.ts";
import type { LinkView } from "../model/project-links.ts";
import type { OutdatedBuildVariables } from "../operations/outdated-build-variables.ts";
import type { DeploymentLinks } from "../operations/project-links.ts";

interface LinkOwner {
  readonly project: string;
  readonly environment: string;
}

/** Describes where a preview's links lead, such as "API_URL reaches pr-7; MAIL_URL reaches production". */
function linksText(links: readonly LinkView[] = []): string | undefined {
  if (links.length === 0) return undefined;
  const groups = [...Map.groupBy(links, ({ environment }) => environment)];
  return groups
    .toSorted(([a], [b]) => Number(b === PRODUCTION) - Number(a === PRODUCTION))
    .map(([environment = "no environment", group]) => {
      const names = group.map(({ variable }) => variable).join(", ");
      return `${names} ${group.length === 1 ? "reaches" : "reach"} ${environment}`;
    })
    .join("; ");
}

/** Describes a deployment's links, including those in its artifact. `format` turns arguments into a command line. */
export function deploymentLinksText(
  { project, environment, links, outdatedBuildLinks }: DeploymentLinks & LinkOwner,
  format: (command: string) => string,
): string | undefined {
  const current = linksText(links);
  if (outdatedBuildLinks === undefined) return current;
  const outdated =
    `The build still contains ${outdatedBuildLinks.length === 1 ? "an old link" : "old links"}: ${linksText(outdatedBuildLinks)}. ` +
    `To rebuild it, run: ${format(`redeploy ${project} --env ${environment}`)}`;
  return current === undefined ? outdated : `${current}. ${outdated}`;
}

/** Warns about the links that reach production in the version that is now live, and did not in the version that it replaced. */
export function restoredLinksWarning(
  replaced: DeploymentLinks,
  live: DeploymentLinks & LinkOwner & OutdatedBuildVariables,
  format: (command: string) => string,
): string | undefined {
  const before = productionLinks(replaced);
  const restored = [...productionLinks(live).values()].filter(({ variable }) => !before.has(variable));
  if (restored.length === 0) return undefined;
  const { project, environment, outdatedBuildVariables = [] } = live;
  const command = restored.some(({ variable }) => outdatedBuildVariables.includes(variable))
    ? `redeploy ${project} --env ${environment}`
    : `env apply --project ${project} --env ${environment}`;
  return `Warning: In this version, ${linksText(restored)}. To use the current settings, run: ${format(command)}`;
}

function productionLinks({
  links = [],
  outdatedBuildLinks = [],
}: DeploymentLinks): ReadonlyMap<string, LinkView> {
  const all = [...links, ...outdatedBuildLinks].filter(({ environment }) => environment === PRODUCTION);
  return new Map(all.map((link) => [link.variable, link]));
}
