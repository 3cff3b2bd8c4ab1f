import assert from "node:assert/strict";
import { test } from "node:test";

import { connect, HoldfastClientError } from "@holdfast/client";

import { toErrorReport } from "../error-report.ts";
import { served } from "../testing/command-harness.ts";
import { printBulkReport, runBulkActions } from "./bulk-run.ts";

test("losing the server during a bulk action yields a hint that the job continues and must not be repeated", async (t) => {
  const gone = await served([]);
  const client = connect({ url: gone.url, adminUrl: gone.url });
  await gone.close();
  t.mock.method(client.admin.invocations, "bulk", async () => ({ id: "bulk_1", finished: false }));
  const failure = await runBulkActions(client, { progress() {} }, [{ action: "restart" }], []).catch(
    toErrorReport,
  );
  assert.equal(failure.error, "unreachable");
  assert.match(failure.hint, /^Do not repeat .* holdfast jobs describe bulk_1$/);
});

test("a server of release 0.5 receives no `includeSkipped: false`, and its steps are printed", async () => {
  const invocations = {
    async bulk(request) {
      if ("includeSkipped" in request)
        throw new HoldfastClientError("unknown field", {
          code: "request-invalid",
          details: { field: "includeSkipped" },
        });
      const steps = [{ name: "pay", kept: 2, again: 1, sameKey: 0 }];
      return {
        finished: true,
        matched: 3,
        done: 3,
        failedCount: 0,
        failed: [],
        leftOutCount: 0,
        leftOut: [],
        steps,
      };
    },
    followBulk: (progress) => [progress],
  };
  const lines = [];
  const out = { print: (line) => lines.push(line), endProgress() {} };
  const restart = (includeSkipped) =>
    runBulkActions({ admin: { invocations } }, out, [{ action: "restart", includeSkipped }], []);
  printBulkReport(await restart(false), out);
  assert.deepEqual(lines, ["pay: 2 kept, 1 repeated, 0 with the same key"]);
  await assert.rejects(restart(true), /unknown field/);
});
