import assert from "node:assert/strict";
import { test } from "node:test";

import { AdminHarness } from "../../admin/testing/admin-harness.ts";
import { HandlerMeters, OVERFLOW_LABEL } from "./handler-meters.ts";
import { formatMetrics } from "./metrics-text.ts";
import { readMetrics } from "./testing/read-metrics.ts";

test("ten thousand handlers are aggregated into a few series without losing any invocation", () => {
  const group = { service: "wide", status: "queued", deployment: "d", result: "" };
  const counts = Array.from({ length: 10_000 }, (_, at) => ({ ...group, handler: `h${at}`, count: 1 }));
  const meters = new HandlerMeters([...counts, { ...group, handler: "busy", count: 500 }]);
  const text = formatMetrics(meters.measure(), "prometheus");
  assert.ok(text.length < 1024 * 1024, `${text.length} bytes`);
  const values = readMetrics(text);
  const queued = [...values].filter(([name]) => name.endsWith('status="queued"}'));
  assert.equal(queued.length, 101);
  assert.equal(
    queued.reduce((sum, [, count]) => sum + count, 0),
    10_500,
  );
  assert.equal(values.get('holdfast_invocations{service="wide",handler="busy",status="queued"}'), 500);
  assert.equal(
    values.get(
      `holdfast_invocations{service="${OVERFLOW_LABEL}",handler="${OVERFLOW_LABEL}",status="queued"}`,
    ),
    9_901,
  );
  assert.equal(meters.count("queued"), 10_500);
});

test("an invocation that is killed before it is due has a duration of zero", async (t) => {
  const harness = await AdminHarness.start();
  t.after(() => harness.close());
  const { engine } = harness;
  const id = await harness.invoke(
    { service: "Greeter", handler: "hang" },
    { startAt: engine.time + 30 * 86_400_000 },
  );
  await engine.propose({ kind: "kill", id });
  const values = readMetrics((await harness.get("/metrics")).text);
  const duration = (part: string): number | undefined =>
    values.get(`holdfast_invocation_duration_seconds_${part}{service="Greeter",handler="hang"}`);
  assert.deepEqual([duration("count"), duration("sum")], [1, 0]);
});
