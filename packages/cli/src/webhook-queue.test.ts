import assert from "node:assert/strict";
import { test } from "node:test";

import { connect } from "@holdfast/client";
import { handler, service, verifyGitHub } from "@holdfast/sdk";

import {
  signedByGitHub,
  startWebhookServer,
} from "../../server/src/hosts/standalone/testing/webhook-server.ts";
import { runInProcess } from "./testing/run-in-process.ts";

test("webhook-queue lists, retries and deletes queued deliveries", async (t) => {
  // A verifier without a secret throws.
  const verify = verifyGitHub({ secret: () => undefined, queue: true });
  const hooks = service("hooks", {
    a: handler({ verify }, async () => {}),
    b: handler({ verify }, async () => {}),
  });
  const { server, post } = await startWebhookServer(t, [hooks]);
  const run = (...words: string[]) =>
    runInProcess(["webhook-queue", ...words, "--admin-url", server.adminUrl], { now: Date.now });
  const signed = signedByGitHub("a");
  const { deliveryId } = (await post("/hooks/a/send", signed)).json;
  await assert.rejects(
    connect({ url: server.ingressUrl }).send(hooks.b, undefined, { headers: signed.headers }),
    { code: "delivery-queued" },
  );
  const { stdout } = await run("list", "hooks/a");
  assert.match(stdout, new RegExp(`${deliveryId} +hooks/a +waiting`));
  assert.doesNotMatch(stdout, /hooks\/b/);
  assert.match((await run("retry", "hooks")).stdout, /^0 deliveries will be verified again/);
  assert.notEqual((await run("delete")).code, 0);
  assert.match((await run("delete", "--id", deliveryId, "-y")).stdout, /^Deleted 1 delivery/);
  assert.match((await run("delete", "-y")).stdout, /^Deleted 1 delivery/);
  assert.equal((await run("list", "--json")).stdout, "");
});
