/** Tests deadlines and failure handlers on servers with three partitions. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { object, service } from "@holdfast/sdk";

import { partitionedAdmin } from "../../admin/testing/partitioned-admin.ts";

test("timeouts and failure handlers cross partitions", async (t) => {
  const keys = ["a", "b", "c", "d", "e", "f"];
  const seen: string[] = [];
  const alerts = service("alerts", {
    report: (ctx, { input, failure }) =>
      ctx.run("report", () => void seen.push(`${input} ${failure.cancelReason}`)),
  });
  const jobs = object("jobs", { onFailure: alerts.report }, { wait: (ctx) => ctx.sleep("1d") });
  const flow = service(
    "flow",
    { onFailure: alerts.report },
    { go: (ctx, key) => ctx.call(jobs.wait, key, key, { timeout: "50ms" }) },
  );
  const { send, counted } = await partitionedAdmin(t, [alerts, jobs, flow], {
    "partitions.pinned": ["alerts"],
  });
  for (const key of keys) await send("/flow/go", key);
  await counted("service=alerts&status=completed", 2 * keys.length);
  assert.deepEqual(
    seen.sort(),
    keys.flatMap((key) => [`${key} callee-timeout`, `${key} timeout`]),
  );
});
