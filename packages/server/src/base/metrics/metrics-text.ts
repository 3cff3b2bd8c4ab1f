/** Writes samples in the OpenMetrics and Prometheus text formats. */

import type { HistogramReading } from "./histogram.ts";
import { metricFamilies, type MetricName, type MetricSample } from "./metric-families.ts";

export type MetricsFormat = "openmetrics" | "prometheus";

export const METRICS_CONTENT_TYPE: Readonly<Record<MetricsFormat, string>> = {
  openmetrics: "application/openmetrics-text; version=1.0.0; charset=utf-8",
  prometheus: "text/plain; version=0.0.4; charset=utf-8",
};

const TOTAL = "_total";

/** Returns OpenMetrics if the client explicitly accepts it, and the older Prometheus format otherwise. */
export function negotiateMetricsFormat(accept: string | undefined): MetricsFormat {
  const isNamed = (accept ?? "").split(",").some((range) => {
    const [type = "", ...parameters] = range.split(";").map((part) => part.trim().toLowerCase());
    return type === "application/openmetrics-text" && !parameters.some((each) => /^q=0(\.0*)?$/.test(each));
  });
  return isNamed ? "openmetrics" : "prometheus";
}

/** Formats the samples, grouped by family as both formats require, in the order of `metricFamilies`. */
export function formatMetrics(samples: readonly MetricSample[], format: MetricsFormat): string {
  const byName = Map.groupBy(samples, ({ name }) => name);
  const lines: string[] = [];
  for (const name of Object.keys(metricFamilies) as MetricName[]) {
    const present = byName.get(name);
    if (present === undefined) continue;
    const { kind, meaning } = metricFamilies[name];
    // In OpenMetrics, the family name of a counter omits the `_total` suffix of its samples.
    const family = format === "openmetrics" && kind === "counter" ? name.slice(0, -TOTAL.length) : name;
    lines.push(`# HELP ${family} ${escaped(meaning, format)}`, `# TYPE ${family} ${kind}`);
    for (const each of present) writeSample(lines, each);
  }
  if (format === "openmetrics") lines.push("# EOF");
  return `${lines.join("\n")}\n`;
}

/** Escapes a string. Only OpenMetrics escapes quotes in help text. */
function escaped(text: string, format: MetricsFormat): string {
  const plain = text.replaceAll("\\", "\\\\").replaceAll("\n", "\\n");
  return format === "openmetrics" ? plain.replaceAll('"', '\\"') : plain;
}

function writeSample(lines: string[], { name, labels, value, partition }: MetricSample): void {
  const names = metricFamilies[name].labels ?? [];
  const pairs = names.map((label, at) => `${label}="${escaped(labels[at] ?? "", "openmetrics")}"`);
  if (partition !== undefined) pairs.push(`partition="${partition}"`);
  if (typeof value === "number") lines.push(`${name}${inBraces(pairs)} ${numberText(value)}`);
  else writeHistogram(lines, name, pairs, value);
}

function writeHistogram(
  lines: string[],
  name: string,
  pairs: readonly string[],
  { bounds, counts, sum }: HistogramReading,
): void {
  let count = 0;
  for (const [at, each] of counts.entries()) {
    count += each;
    const bound = bounds[at];
    const le = bound === undefined ? "+Inf" : boundText(bound);
    lines.push(`${name}_bucket${inBraces([...pairs, `le="${le}"`])} ${count}`);
  }
  lines.push(`${name}_sum${inBraces(pairs)} ${numberText(sum)}`, `${name}_count${inBraces(pairs)} ${count}`);
}

function inBraces(pairs: readonly string[]): string {
  return pairs.length === 0 ? "" : `{${pairs.join(",")}}`;
}

/** Formats a bound as OpenMetrics requires. Both formats use this form, so a bucket is the same series in either. */
function boundText(bound: number): string {
  return Number.isInteger(bound) ? `${bound}.0` : String(bound);
}

function numberText(value: number): string {
  if (value === Infinity) return "+Inf";
  return value === -Infinity ? "-Inf" : String(value);
}
