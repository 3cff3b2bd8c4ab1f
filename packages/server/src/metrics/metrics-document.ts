import { FAMILY_GROUPS, type Family } from "./families.ts";

/** Generates the tables in docs/reference/metrics.md. */
export function metricsDocument(): string {
  return Object.entries(FAMILY_GROUPS as Readonly<Record<string, Readonly<Record<string, Family>>>>)
    .map(([heading, group]) => {
      const rows = Object.entries(group).map(([name, { kind, labels = [], meaning, advice }]) => {
        const shown = labels.map((label) => `\`${label}\``).join(", ");
        return `| \`${name}\` | ${kind} | ${shown} | ${meaning}. | ${advice}. |`;
      });
      return [
        `### ${heading}`,
        "",
        "| Metric | Type | Labels | Description | Guidance |",
        "|---|---|---|---|---|",
        ...rows,
      ].join("\n");
    })
    .join("\n\n");
}
