import { METRIC_GROUPS, type MetricFamilySpec } from "../metric-families.ts";

/** Generates the tables in docs/reference/metrics.md. */
export function generateMetricsDocs(): string {
  return Object.entries(METRIC_GROUPS as Readonly<Record<string, Readonly<Record<string, MetricFamilySpec>>>>)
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
