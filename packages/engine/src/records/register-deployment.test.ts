import assert from "node:assert/strict";
import { test } from "node:test";

import type { HandlerOptions, ServiceManifest } from "@holdfast/protocol";

import type { ApplyOutcome } from "../effect.ts";
import { findDeploymentByUrl } from "../rules/deployments/deployments.ts";
import { object, service } from "../testing/manifest-builders.ts";
import { World, type RegisterOptions } from "../testing/test-world.ts";

const MAIL = service("mail", ["send", "list"]);

function code(outcome: ApplyOutcome): string {
  return outcome.ok ? "" : outcome.code;
}

/** Registers a deployment with its own id and address. */
function register(
  w: World,
  id: string,
  services: readonly ServiceManifest[],
  options: RegisterOptions = {},
): ApplyOutcome {
  return w.register(services, { id, ...options });
}

function remove(w: World, id: string, force = false): ApplyOutcome {
  return w.apply({ kind: "remove-deployment", id, force }).outcome;
}

test("repeating an identical registration at the same address changes nothing", () => {
  const w = new World();
  register(w, "dp1", [MAIL], { url: "http://a" });
  const again = register(w, "dp2", [MAIL], { url: "http://a" });
  assert.deepEqual(again, { ok: true, detail: { id: "dp1", existed: true, unchanged: true } });
  assert.equal(w.tables.service("mail")?.revision, 1);
});

test("a forced registration makes a superseded deployment serve its services again", () => {
  const w = new World();
  register(w, "dp1", [MAIL], { url: "http://a" });
  register(w, "dp2", [MAIL], { url: "http://b" });
  assert.equal(w.tables.service("mail")?.deployment, "dp2");
  const back = register(w, "dp3", [MAIL], { url: "http://a", force: true });
  assert.deepEqual(back, { ok: true, detail: { id: "dp1", existed: true, notes: [] } });
  assert.equal(w.tables.service("mail")?.deployment, "dp1");
  const again = register(w, "dp4", [MAIL], { url: "http://a", force: true });
  assert.deepEqual(again, { ok: true, detail: { id: "dp1", existed: true, unchanged: true } });
});

test("restarting an embedded deployment does not take back any service", () => {
  const w = new World();
  register(w, "dp1", [MAIL], { url: "in-process:mail", force: true });
  register(w, "dp2", [MAIL], { url: "http://b" });
  register(w, "dp3", [MAIL], { url: "in-process:mail", force: true });
  assert.equal(w.tables.service("mail")?.deployment, "dp2");
});

test("a different manifest at the same address is rejected, unless force is set", () => {
  const w = new World();
  register(w, "dp1", [MAIL], { url: "http://a" });
  const id = w.invoke("mail/send");
  const more = service("mail", ["send", "list", "drop"]);
  assert.equal(code(register(w, "dp2", [more], { url: "http://a" })), "deployment-changed");
  const forced = register(w, "dp2", [more], { url: "http://a", force: true });
  assert.deepEqual(forced, { ok: true, detail: { id: "dp1", existed: true, notes: [] } });
  assert.equal(findDeploymentByUrl(w.tables, "http://a")?.live, 1, "who is pinned stays so");
  assert.equal(w.tables.service("mail")?.revision, 2);
  w.attempt(id).return("sent");
  w.checkpoint();
  w.restart();
});

test("the newest revision serves new invocations; those that have started stay on their deployment", () => {
  const w = new World();
  register(w, "dp1", [MAIL]);
  const old = w.invoke("mail/send");
  const step = w.attempt(old).run("smtp");
  register(w, "dp2", [MAIL]);
  const young = w.invoke("mail/send");
  assert.equal(w.tables.invocations.get(young)?.deployment, "dp2");
  w.attempt(old).error("no", { nextRetryDelayMs: 0 });
  w.attempt(old).propose(step, "sent");
  assert.equal(w.tables.invocations.get(old)?.deployment, "dp1");
  assert.equal(w.tables.service("mail")?.deployment, "dp2");
});

test("removing a handler or changing its kind is rejected, unless breaking changes are allowed", () => {
  const w = new World();
  register(w, "dp1", [MAIL, object("cart", ["add", "shared show"])]);
  const fewer = register(w, "dp2", [service("mail", ["send"])]);
  assert.match(fewer.ok ? "" : fewer.message, /handler mail\/list would be removed/);
  assert.equal(code(fewer), "breaking-change");
  const other = register(w, "dp2", [object("mail", ["send", "list"])]);
  assert.match(other.ok ? "" : other.message, /"mail" would change from service to object/);
  const kind = register(w, "dp2", [object("cart", ["add", "show"])]);
  assert.match(kind.ok ? "" : kind.message, /cart\/show would change from shared to exclusive/);
  const allowed = register(w, "dp2", [service("mail", ["send"])], { breaking: true });
  assert.deepEqual(allowed.ok ? allowed.detail?.notes : [], ["handler mail/list would be removed"]);
  assert.equal(w.tryInvoke("mail/list").ok, false);
});

test("replacing a deployment must not lose a service that only it serves", () => {
  const w = new World();
  register(w, "dp1", [MAIL, service("report", ["make"])], { url: "http://a" });
  const lost = register(w, "dp2", [MAIL], { url: "http://a", force: true });
  assert.equal(code(lost), "breaking-change");
  assert.match(lost.ok ? "" : lost.message, /service "report" would be removed/);
  assert.ok(register(w, "dp2", [MAIL], { url: "http://a", force: true, breaking: true }).ok);
  assert.equal(w.tables.service("report"), undefined);
});

test("a dry run reports what would happen and changes nothing", () => {
  const w = new World();
  register(w, "dp1", [MAIL]);
  const dry = register(w, "dp2", [service("mail", ["send"])], { dryRun: true, breaking: true });
  assert.deepEqual(dry, {
    ok: true,
    detail: { id: "dp2", existed: false, notes: ["handler mail/list would be removed"] },
  });
  assert.equal(w.tables.deployments.get("dp2"), undefined);
  assert.ok(w.tryInvoke("mail/list").ok);
});

test("removing a deployment with in-flight invocations requires force, and older code then serves again", () => {
  const w = new World();
  register(w, "dp1", [MAIL]);
  register(w, "dp2", [MAIL]);
  const id = w.invoke("mail/send");
  assert.equal(code(remove(w, "dp2")), "deployment-in-use");
  assert.ok(remove(w, "dp2", true).ok);
  assert.equal(w.tables.service("mail")?.deployment, "dp1");
  assert.equal(code(remove(w, "dp2")), "deployment-not-found");
  w.attempt(id).return("sent");

  const stuck = w.invoke("mail/send");
  assert.ok(remove(w, "dp1", true).ok);
  assert.equal(code(w.tryInvoke("mail/send")), "service-not-found");
  w.lose(stuck, { pause: true });
  register(w, "dp3", [MAIL]);
  w.must({ kind: "resume", id: stuck, deployment: "dp3" });
  assert.equal(w.tables.deployments.get("dp3")?.live, 1);
  w.attempt(stuck).return("sent");
  w.checkpoint();
  w.restart();
});

test("a deployment can be removed without force once drained; until then the error lists what would be lost", () => {
  const w = new World();
  register(w, "dp1", [MAIL, service("old", ["go"])]);
  const why = (id: string): string => {
    const outcome = remove(w, id);
    return outcome.ok ? "" : outcome.message;
  };
  assert.match(
    why("dp1"),
    /^dp1 is in use: new calls to "mail", "old" are routed to it\. If it were removed, calls to "mail", "old" would be rejected/,
  );
  register(w, "dp2", [MAIL]);
  const id = w.invoke("old/go");
  const both = why("dp1");
  assert.match(both, /new calls to "old" are routed to it, and 1 in-flight invocation is pinned to it\. /);
  assert.match(
    both,
    /would be paused\. First register .*, then wait for it to drain.*\. To remove it anyway, use force$/,
  );
  assert.match(why("dp2"), /If it were removed, calls to "mail" would be routed to an older deployment\. /);
  w.attempt(id).return("done");
  register(w, "dp3", [service("old", ["go"])]);
  assert.equal(why("dp1"), "");
});

test("an invocation that starts when no deployment serves it waits for one", () => {
  const w = new World();
  register(w, "dp1", [MAIL]);
  const id = w.invoke("mail/send", { delayMs: 1_000 });
  remove(w, "dp1", true);
  w.advance(1_000);
  assert.deepEqual(
    [w.tables.invocations.get(id)?.status, w.tables.invocations.get(id)?.deployment],
    ["running", undefined],
  );
  w.lose(id);
  register(w, "dp2", [MAIL]);
  w.advance(10_000);
  assert.equal(w.tables.invocations.get(id)?.deployment, "dp2");
});

test("handler options take precedence over service options, which take precedence over engine settings", () => {
  const w = new World({ settings: { journalRetentionMs: 1, inactivityTimeoutMs: 1, abortTimeoutMs: 1 } });
  const handler = { name: "send", kind: "plain", journalRetentionMs: 3 } as const;
  const manifest = { ...MAIL, handlers: [handler], journalRetentionMs: 2, abortTimeoutMs: 2 };
  register(w, "dp1", [{ ...manifest, retryPolicy: { maxAttempts: 2 } }]);
  const { journalRetentionMs, abortTimeoutMs, inactivityTimeoutMs, retryPolicy } = w.tables.handlerSettings(
    "dp1",
    "mail",
    "send",
  );
  assert.deepEqual([journalRetentionMs, abortTimeoutMs, inactivityTimeoutMs], [3, 2, 1]);
  assert.deepEqual([retryPolicy.maxAttempts, retryPolicy.factor], [2, 2]);
});

test("manifest values that JSON cannot represent are dropped when the record is first applied, as in replay", () => {
  const w = new World({ settings: { journalRetentionMs: 5 } });
  const odd = {
    retryPolicy: { maxAttempts: Number.POSITIVE_INFINITY, factor: undefined },
    journalRetentionMs: Number.POSITIVE_INFINITY,
  } as unknown as HandlerOptions;
  register(w, "dp1", [{ ...MAIL, ...odd }]);
  const before = w.tables.handlerSettings("dp1", "mail", "send");
  w.restart();
  assert.deepEqual(w.tables.handlerSettings("dp1", "mail", "send"), before);
  assert.equal(before.retryPolicy.factor, 2);
  assert.equal(before.retryPolicy.maxAttempts, 70, "what is no number is not said");
  assert.equal(before.journalRetentionMs, 5);
});

test("settings apply from the record that carries them, and survive a checkpoint", () => {
  const w = new World({ services: [MAIL] });
  const settings = { ...w.tables.settings, inboxMax: 7 };
  w.must({ kind: "engine-started", epoch: 2, settings });
  w.checkpoint();
  w.restart();
  assert.deepEqual([w.tables.meta.epoch, w.tables.settings.inboxMax], [2, 7]);
});

test("different headers for the same address are rejected, unless force is set", () => {
  const w = new World();
  const registration = (token: string, force: boolean): ApplyOutcome =>
    w.apply({
      kind: "register-deployment",
      id: "dp1",
      url: "http://a",
      manifest: { wires: ["native"], sdk: "test", runtime: "test", services: [MAIL] },
      metadata: {},
      headers: { authorization: token },
      force,
      breaking: false,
      dryRun: false,
    }).outcome;
  assert.ok(registration("old", false).ok);
  assert.equal(code(registration("new", false)), "deployment-changed");
  assert.ok(registration("new", true).ok);
  assert.deepEqual(findDeploymentByUrl(w.tables, "http://a")?.headers, { authorization: "new" });
});

test("the same services on a newer SDK or runtime keep their deployment, revision and overrides", () => {
  const w = new World();
  const registration = (sdk: string, type: string, dryRun = false): ApplyOutcome => {
    const certain = { input: { schema: { type }, isRequired: true } };
    const handlers = MAIL.handlers.map((handler) => ({ ...handler, certain }));
    return w.apply({
      kind: "register-deployment",
      id: `dp-${sdk}`,
      url: "http://a",
      manifest: { wires: ["native"], sdk, runtime: `node/${sdk}`, services: [{ ...MAIL, handlers }] },
      metadata: {},
      headers: {},
      force: false,
      breaking: false,
      dryRun,
    }).outcome;
  };
  const unchanged = { ok: true, detail: { id: "dp-1", existed: true, unchanged: true } };
  assert.ok(registration("1", "number").ok);
  w.must({ kind: "configure-service", service: "mail", options: { journalRetentionMs: 5 } });
  const { settings } = w.tables;
  w.must({ kind: "engine-started", epoch: 2, settings: { ...settings, edition: 2 } });
  assert.equal(code(registration("2", "string")), "deployment-changed", "as logs of before have it");
  w.must({ kind: "engine-started", epoch: 3, settings });
  assert.deepEqual(registration("2", "string", true), unchanged);
  assert.equal(findDeploymentByUrl(w.tables, "http://a")?.manifest.sdk, "1");
  assert.deepEqual(registration("2", "string"), unchanged);
  w.checkpoint();
  w.restart();
  const mail = w.tables.service("mail");
  assert.deepEqual(mail?.handlers.get("send")?.certain?.input?.schema, { type: "string" });
  assert.deepEqual([mail?.revision, mail?.manifest.journalRetentionMs], [1, 5]);
});

for (const [ability, edition] of [
  ["signalsToNewest", 5],
  ["tellsAwaited", 5],
  ["keepsKeys", 5],
  ["takesPassed", 5],
  ["needsTrace", 8],
  ["takesFailures", 8],
  ["takesKeptCommands", 8],
  ["takesNewSeeds", 10],
] as const) {
  test(`the same services can be registered again without force when their SDK has gained ${ability}`, () => {
    const w = new World({ settings: { edition: edition - 1 } });
    const registration = (gained: object): ApplyOutcome =>
      w.apply({
        kind: "register-deployment",
        id: "dp1",
        url: "http://a",
        manifest: { wires: ["native"], sdk: "test", runtime: "test", ...gained, services: [MAIL] },
        metadata: {},
        headers: {},
        force: false,
        breaking: false,
        dryRun: false,
      }).outcome;
    assert.ok(registration({}).ok);
    assert.equal(code(registration({ [ability]: true })), "deployment-changed", "as logs of before have it");
    w.must({ kind: "engine-started", epoch: 2, settings: { ...w.tables.settings, edition } });
    assert.ok(registration({ [ability]: true }).ok);
    assert.equal(findDeploymentByUrl(w.tables, "http://a")?.manifest[ability], true);
    assert.equal(w.tables.service("mail")?.revision, 1);
  });
}
