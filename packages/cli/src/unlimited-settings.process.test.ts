import assert from "node:assert/strict";
import { test } from "node:test";

import { service } from "@holdfast/sdk";

import { partitionedServer } from "./testing/partitioned-server.ts";
import { runHere } from "./testing/run-here.ts";

const mail = service("mail", { deliver: async () => "sent" });

test("a partitioned server with unlimited settings", async (parent) => {
  const { server, client } = await partitionedServer(parent, [mail], {
    "partitions.count": 2,
    "retry.maxAttempts": "Infinity",
    "retry.maxInterval": "Infinity",
    "retention.idempotency": "Infinity",
    "limits.stateBytesMax": "Infinity",
    "session.attemptsMax": "Infinity",
  });
  const variables = { HOLDFAST_ADMIN_URL: server.adminUrl, HOLDFAST_INGRESS_URL: server.ingressUrl };
  const printed = async (...args: string[]) => (await runHere(args, { variables, now: Date.now })).stdout;
  assert.equal(await client.call(mail.deliver, undefined, { idempotencyKey: "a" }), "sent");

  await parent.test("shows them as unlimited", async () => {
    assert.match(await printed("services", "describe", "mail"), /500ms ×2, unlimited attempts .* unlimited/);
    assert.match(await printed("limits"), /limits\.stateBytesMax +unlimited/);
    const { retry_policy: policy } = await (await fetch(`${server.adminUrl}/v3/services/mail`)).json();
    assert.equal(policy.max_attempts, undefined);
  });

  await parent.test("reports no unknown option", () => {
    assert.doesNotMatch(server.output, /unknown option/);
  });
});
