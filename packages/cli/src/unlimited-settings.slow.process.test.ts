import assert from "node:assert/strict";
import { test } from "node:test";

import { service, workflow } from "@holdfast/sdk";
import { z } from "zod";

import { partitionedServer } from "./testing/partitioned-server.ts";
import { runInProcess } from "./testing/run-in-process.ts";

const mail = service("mail", { deliver: async () => "sent" });
const signup = workflow("signup", { promises: { approval: z.boolean() } }, async () => {});

test("a partitioned server with unlimited settings", async (parent) => {
  const { server, client } = await partitionedServer(parent, [mail, signup], {
    "partitions.count": 2,
    "retry.maxAttempts": "Infinity",
    "retry.maxInterval": "Infinity",
    "retention.idempotency": "Infinity",
    "retention.workflow": "Infinity",
    "limits.stateBytesMax": "Infinity",
    "session.attemptsMax": "Infinity",
  });
  const variables = { HOLDFAST_ADMIN_URL: server.adminUrl, HOLDFAST_INGRESS_URL: server.ingressUrl };
  const printed = async (...args: string[]) =>
    (await runInProcess(args, { variables, now: Date.now })).stdout;
  assert.equal(await client.call(mail.deliver, undefined, { idempotencyKey: "a" }), "sent");

  await parent.test("shows them as unlimited", async () => {
    assert.match(await printed("services", "describe", "mail"), /500ms ×2, unlimited attempts .* unlimited/);
    assert.match(await printed("limits"), /limits\.stateBytesMax +unlimited/);
    const { retry_policy: policy } = await (await fetch(`${server.adminUrl}/v3/services/mail`)).json();
    assert.equal(policy.max_attempts, undefined);
  });

  await parent.test("shows no expiry date", async () => {
    const { invocationId } = await client.send(mail.deliver, undefined, { idempotencyKey: "a" });
    assert.match(await printed("invocations", "describe", invocationId), /Retained until:? +no expiry/);
    const notes = async (...args: string[]) =>
      (await runInProcess(args, { variables, now: Date.now })).stderr;
    assert.match(await notes("promises", "resolve", "signup/ada", "approval", "true"), /workflow starts\./);
    assert.match(await notes("promises", "list", "signup/ada"), /do not expire/);
    assert.match(await printed("promises", "peek", "signup/ada", "approval"), /Retained until:? +no expiry/);
  });

  await parent.test("reports no unknown option", () => {
    assert.doesNotMatch(server.output, /unknown option/);
  });
});
