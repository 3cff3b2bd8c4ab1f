import assert from "node:assert/strict";
import { test } from "node:test";

import { Histogram } from "./histogram.ts";
import { toSample } from "./metric-families.ts";
import { negotiateMetricsFormat, formatMetrics } from "./metrics-text.ts";

test("clients get OpenMetrics if they explicitly accept it, and the Prometheus format otherwise", () => {
  const prometheus =
    "application/openmetrics-text;version=1.0.0;q=0.5,text/plain;version=0.0.4;q=0.3,*/*;q=0.1";
  assert.equal(negotiateMetricsFormat(prometheus), "openmetrics");
  for (const accept of [undefined, "", "*/*", "text/plain", "application/openmetrics-text; q=0, */*"])
    assert.equal(negotiateMetricsFormat(accept), "prometheus");
});

test("samples are grouped by family with help and type, and counter names differ between the formats", () => {
  const samples = [
    toSample("holdfast_steps_total", 1, "s", "a", "failed"),
    toSample("holdfast_running_attempts", 3),
    toSample("holdfast_steps_total", 2, "s", "b", "failed"),
  ];
  const written = formatMetrics(samples, "prometheus").split("\n");
  assert.deepEqual(
    written.map((line) => (line.startsWith("# HELP") ? "# HELP" : line)),
    [
      "# HELP",
      "# TYPE holdfast_running_attempts gauge",
      "holdfast_running_attempts 3",
      "# HELP",
      "# TYPE holdfast_steps_total counter",
      'holdfast_steps_total{service="s",handler="a",outcome="failed"} 1',
      'holdfast_steps_total{service="s",handler="b",outcome="failed"} 2',
      "",
    ],
  );
  const open = formatMetrics(samples, "openmetrics");
  assert.match(open, /^# TYPE holdfast_steps counter\nholdfast_steps_total\{/m);
  assert.match(open, /\n# EOF\n$/);
});

test("a label value is escaped, whatever it contains", () => {
  const text = formatMetrics([toSample("holdfast_suspensions_total", 1, 'a"} 5\n\\b')], "prometheus");
  assert.match(text, /^holdfast_suspensions_total\{event="a\\"\} 5\\n\\\\b"\} 1$/m);
});

test("a histogram has cumulative buckets in seconds with inclusive upper bounds", () => {
  const histogram = new Histogram([5, 1_000]);
  for (const ms of [1, 5, 6, 1_000, 1_001]) histogram.add(ms);
  const text = formatMetrics([toSample("holdfast_log_append_seconds", histogram.read())], "openmetrics");
  assert.deepEqual(text.split("\n").slice(2, -2), [
    'holdfast_log_append_seconds_bucket{le="0.005"} 2',
    'holdfast_log_append_seconds_bucket{le="1.0"} 4',
    'holdfast_log_append_seconds_bucket{le="+Inf"} 5',
    "holdfast_log_append_seconds_sum 2.013",
    "holdfast_log_append_seconds_count 5",
  ]);
});
