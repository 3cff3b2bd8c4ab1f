/** Tests that the documentation, alerts and dashboards refer only to metrics that exist. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { assertGenerated } from "@holdfast/testkit";

import { metricFamilies, type MetricFamilySpec } from "./metric-families.ts";
import { generateMetricsDocs } from "./testing/metrics-docs.ts";

const ROOT = new URL("../../../../../", import.meta.url);

test("docs/reference/metrics.md contains the current table of metrics", () => {
  assertGenerated("docs/reference/metrics.md", generateMetricsDocs(), "metrics");
});

test("metric names follow the naming conventions", () => {
  for (const [name, { kind, labels = [] }] of Object.entries(metricFamilies)) {
    assert.match(name, /^holdfast_[a-z]+(_[a-z]+)*$/);
    assert.equal(name.endsWith("_total"), kind === "counter", name);
    if (kind === "histogram") assert.match(name, /_seconds$/);
    for (const label of labels) assert.match(label, /^[a-z]+$/);
  }
});

for (const file of [
  "deploy/prometheus/holdfast-alerts.yml",
  "deploy/prometheus/holdfast-alerts.test.yml",
  "deploy/grafana/holdfast-dashboard.json",
  "docs/reference/metrics.md",
]) {
  test(`${file} uses metrics and labels that exist`, () => {
    const text = readFileSync(new URL(file, ROOT), "utf8").replaceAll('\\"', '"');
    const used = [...text.matchAll(/\b(holdfast_\w+)(?:\{([^}]*)\})?/g)];
    assert.ok(used.length > 10, `${used.length} found`);
    for (const [selector, name = "", conditions = ""] of used) {
      const family = familyOf(name);
      assert.ok(family !== undefined, `there is no ${name}`);
      // A server with several partitions adds `partition` to every series.
      const known = ["instance", "job", "le", "partition", ...(family.labels ?? [])];
      for (const [, label = ""] of conditions.matchAll(/(\w+)\s*(?:=|!=|=~|!~)\s*"/g))
        assert.ok(known.includes(label), `${selector} asks for the label ${label}`);
    }
  });
}

function familyOf(name: string): MetricFamilySpec | undefined {
  const all: Readonly<Record<string, MetricFamilySpec>> = metricFamilies;
  const histogram = all[name.replace(/_(bucket|sum|count)$/, "")];
  return all[name] ?? (histogram?.kind === "histogram" ? histogram : undefined);
}
