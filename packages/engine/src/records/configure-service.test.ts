import assert from "node:assert/strict";
import { test } from "node:test";

import type { ServiceOverrides } from "../rows.ts";
import { object, service, workflow } from "../testing/manifest-builders.ts";
import { World } from "../testing/test-world.ts";

const MAIL = { ...service("mail", ["send", "list"]), journalRetentionMs: 5_000 };

function configure(w: World, name: string, options: ServiceOverrides): string {
  const { outcome } = w.apply({ kind: "configure-service", service: name, options });
  return outcome.ok ? "" : outcome.code;
}

/** Returns the handler's settings on the deployment that serves new calls. */
function settings(w: World, name: string, handler: string) {
  return w.tables.handlerSettings(w.tables.service(name)?.deployment, name, handler);
}

test("overrides apply to all handlers of a service, take precedence over the manifest, and survive a crash", () => {
  const w = new World();
  w.register([MAIL, object("cart", ["add"])], { id: "dp1" });
  assert.equal(settings(w, "mail", "send").journalRetentionMs, 5_000);
  assert.equal(configure(w, "mail", { journalRetentionMs: 7, ingressPrivate: true }), "");
  assert.equal(configure(w, "mail", { abortTimeoutMs: 0 }), "");
  const check = (): void => {
    for (const handler of ["send", "list"]) {
      const { journalRetentionMs, ingressPrivate, abortTimeoutMs } = settings(w, "mail", handler);
      assert.deepEqual([journalRetentionMs, ingressPrivate, abortTimeoutMs], [7, true, 0]);
    }
    assert.equal(settings(w, "cart", "add").ingressPrivate, false, "other services are as they were");
    assert.equal(w.tables.service("mail")?.manifest.ingressPrivate, true);
  };
  check();
  w.restart();
  check();
  w.checkpoint();
  w.restart();
  check();
});

test("overrides also apply to invocations that are already pinned to the deployment", () => {
  const w = new World();
  w.register([MAIL], { id: "dp1" });
  const id = w.invoke("mail/send");
  configure(w, "mail", { journalRetentionMs: 0 });
  w.attempt(id).return("sent");
  assert.equal(w.tables.invocations.get(id), undefined, "nothing of it is kept");
});

test("an identical registration keeps the overrides, but a replacement or a newer revision does not", () => {
  const w = new World();
  w.register([MAIL], { id: "dp1", url: "http://a" });
  configure(w, "mail", { journalRetentionMs: 7 });
  w.register([MAIL], { id: "dp2", url: "http://a" });
  assert.equal(settings(w, "mail", "send").journalRetentionMs, 7);
  w.register([{ ...MAIL, abortTimeoutMs: 9 }], { id: "dp2", url: "http://a", force: true });
  assert.equal(settings(w, "mail", "send").journalRetentionMs, 5_000);
  configure(w, "mail", { journalRetentionMs: 7 });
  w.register([MAIL], { id: "dp3", url: "http://b" });
  assert.equal(settings(w, "mail", "send").journalRetentionMs, 5_000);
  assert.equal(w.tables.handlerSettings("dp1", "mail", "send").journalRetentionMs, 7);
});

test("an unknown service, or a workflow option for a non-workflow service, is rejected", () => {
  const w = new World();
  w.register([MAIL, workflow("flow", ["ask"])], { id: "dp1" });
  assert.equal(configure(w, "nobody", { abortTimeoutMs: 1 }), "service-not-found");
  assert.equal(configure(w, "mail", { workflowRetentionMs: 1 }), "request-invalid");
  assert.equal(configure(w, "flow", { workflowRetentionMs: 1 }), "");
  assert.equal(settings(w, "flow", "run").workflowRetentionMs, 1);
});
