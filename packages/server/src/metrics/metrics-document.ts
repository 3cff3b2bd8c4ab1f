import { FAMILY_GROUPS, type Family } from "./families.ts";

/** Generates the tables in docs/metrics.md. */
export function metricsDocument(): string {
  return Object.entries(FAMILY_GROUPS as Readonly<Record<string, Readonly<Record<string, Family>>>>)
    .map(([heading, group]) => {
      const rows = Object.entries(group).map(([name, { kind, labels = [], meaning, advice }]) => {
        const shown = labels.map((label) => `\`${label}\``).join(", ");
        return `| \`${name}\` | ${kind} | ${shown} | ${meaning} | ${advice} |`;
      });
      return [
        `### ${heading}`,
        "",
        "| metric | type | labels | meaning | when it moves |",
        "|---|---|---|---|---|",
        ...rows,
      ].join("\n");
    })
    .join("\n\n");
}
