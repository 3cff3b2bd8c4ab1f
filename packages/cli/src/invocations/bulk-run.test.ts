import assert from "node:assert/strict";
import { test } from "node:test";

import { connect } from "@holdfast/client";

import { toErrorReport } from "../error-report.ts";
import { served } from "../testing/command-harness.ts";
import { runBulkActions } from "./bulk-run.ts";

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
