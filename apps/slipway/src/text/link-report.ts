import { PRODUCTION } from "../model/environment-names.ts";
import type { LinkView } from "../model/project-links.ts";

/** Describes where a preview's links lead, such as "API_URL reaches pr-7; MAIL_URL reaches production". */
export function linksText(links: readonly LinkView[] = []): string | undefined {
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
