import assert from "node:assert/strict";
import { test } from "node:test";

import { connect } from "@holdfast/client";

import { failureOf } from "../failure.ts";
import { served } from "../testing/command-harness.ts";
import { runBulk } from "./bulk-run.ts";

test("who loses the server during a bulk action is told that it goes on, and not to repeat it", async (t) => {
  const gone = await served([]);
  const client = connect({ url: gone.url, adminUrl: gone.url });
  await gone.close();
  t.mock.method(client.admin.invocations, "bulk", async () => ({ id: "bulk_1", finished: false }));
  const failure = await runBulk(client, { progress() {} }, [{ action: "restart" }], []).catch(failureOf);
  assert.equal(failure.error, "unreachable");
  assert.match(failure.hint, /^Do not repeat .* holdfast jobs describe bulk_1$/);
});
