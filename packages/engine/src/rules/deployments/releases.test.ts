import assert from "node:assert/strict";
import { test } from "node:test";

import type { ServiceManifest } from "@holdfast/protocol";

import type { RecordBody } from "../../log-record.ts";
import { defaultApplySettings, RELEASE_SWITCHES_MAX, RELEASES_PER_SERVICE_MAX } from "../../settings.ts";
import { releaseRows } from "../../testing/dump-tables.ts";
import { endpoint, service } from "../../testing/manifest-builders.ts";
import { World } from "../../testing/test-world.ts";
import { releaseHistory } from "./releases.ts";

const [MAIL, SHOP] = [service("mail", ["send"]), service("shop", ["buy"])];

type Options = Partial<Extract<RecordBody, { kind: "register-deployment" }>> & {
  readonly services?: readonly ServiceManifest[];
  readonly reported?: string;
};

function register(
  w: World,
  id: string,
  { services = [MAIL], reported, url = `http://${id}`, ...rest }: Options = {},
) {
  const manifest = { ...endpoint(services), ...(reported && { release: reported }) };
  const defaults = { metadata: {}, headers: {}, force: false, breaking: false, dryRun: false };
  return w.must({ kind: "register-deployment", id, url, manifest, ...defaults, ...rest });
}

const history = (w: World, name = "mail") => releaseHistory(w.tables, name) ?? assert.fail();
const changes = (w: World, name = "mail") =>
  history(w, name).changes.map(({ release, cause }) => `${release} ${cause}`);
const activate = (w: World, id: string) =>
  register(w, id, { force: true, release: { intent: "activation" } });

function counts(w: World, number: number) {
  const { succeeded, failed, stalled } = history(w).releases[number - 1].handlers[0];
  return { succeeded, failed, stalled };
}

test("every change of the serving code adds an entry, and the history survives a checkpoint and a replay", () => {
  const w = new World({ historic: true });
  register(w, "a", { release: { label: "v1" } });
  register(w, "a");
  register(w, "b", { dryRun: true });
  register(w, "b");
  w.checkpoint();
  register(w, "a", { force: true });
  register(w, "a", { force: true, dryRun: true });
  register(w, "a", { force: true });
  activate(w, "b");
  activate(w, "b");
  w.must({ kind: "remove-deployment", id: "b", force: true });
  w.attempt(w.invoke("mail/send")).return("sent");
  assert.deepEqual(changes(w), [
    "1 registration",
    "2 registration",
    "3 replacement",
    "4 replacement",
    "2 activation",
    "4 removal",
  ]);
  assert.deepEqual(
    history(w).releases.map(({ label }) => label),
    ["v1", undefined, undefined, undefined],
  );
  const before = structuredClone(releaseRows(w.tables));
  w.restart();
  assert.deepEqual(releaseRows(w.tables), before);
  w.replayAll();
  assert.deepEqual(releaseRows(w.tables), before);
  w.must({ kind: "remove-deployment", id: "a", force: true });
  assert.deepEqual(releaseRows(w.tables), []);
});

test("a different reported name is a new release, and does not route calls to an older deployment", () => {
  const w = new World();
  register(w, "a", { reported: "1111111" });
  register(w, "a", { reported: "1111111" });
  register(w, "a", { reported: "2222222" });
  register(w, "b");
  register(w, "a", { reported: "3333333" });
  assert.deepEqual(
    history(w).releases.map(({ reported }) => reported),
    ["1111111", "2222222", undefined, "3333333"],
  );
  assert.deepEqual(changes(w), ["1 registration", "2 replacement", "3 registration"]);
  assert.equal(w.tables.service("mail")?.deployment, "b");
});

test("a restart of an embedded engine is a release only if its manifest or name has changed", () => {
  const w = new World();
  const start = (more = {}) => register(w, "own", { url: "in-process:own", force: true, ...more });
  start();
  start();
  assert.deepEqual(changes(w), ["1 registration"]);
  start({ reported: "v2" });
  start({ reported: "v2", services: [service("mail", ["send", "list"])] });
  assert.equal(history(w).releases.length, 3);
});

test("a rollback affects only the services that it names", () => {
  const w = new World();
  const services = [MAIL, SHOP];
  register(w, "a", { services });
  register(w, "b", { services });
  register(w, "a", { services, force: true, release: { intent: "rollback", services: ["shop"] } });
  assert.deepEqual(
    ["mail", "shop"].map((name) => w.tables.service(name)?.deployment),
    ["b", "a"],
  );
  assert.deepEqual([changes(w).length, changes(w, "shop").at(-1)], [2, "1 rollback"]);
});

test("the history is bounded, and a number is never used twice", () => {
  const w = new World();
  const total = RELEASES_PER_SERVICE_MAX + 10;
  for (let index = 0; index < total; index++) register(w, index % 2 === 0 ? "a" : "b", { force: true });
  for (let index = 0; index < RELEASE_SWITCHES_MAX; index++) activate(w, index % 2 === 0 ? "a" : "b");
  const { releases } = history(w);
  assert.deepEqual(
    [releases.length, releases.at(-1)?.number, changes(w).length],
    [RELEASES_PER_SERVICE_MAX, total, RELEASE_SWITCHES_MAX],
  );
});

test("earlier editions keep no history, and an upgrade reconstructs one in revision order", () => {
  const w = new World({ settings: { edition: 5 } });
  register(w, "a");
  register(w, "b");
  register(w, "a", { force: true });
  assert.deepEqual(releaseRows(w.tables), []);
  for (const epoch of [2, 3]) w.must({ kind: "engine-started", epoch, settings: defaultApplySettings });
  assert.deepEqual(
    history(w).releases.map(({ deployment, reconstructed }) => [deployment, reconstructed]),
    [
      ["b", true],
      ["a", true],
    ],
  );
  assert.deepEqual(changes(w), ["1 reconstructed", "2 reconstructed"]);
});

test("an invocation counts as stalled once, until it recovers on the same release", () => {
  const w = new World();
  register(w, "a");
  const [flaky, moved, killed, cancelled, rejected] = Array.from({ length: 5 }, () => w.invoke("mail/send"));
  const resume = (id: string, deployment?: string) => w.must({ kind: "resume", id, deployment });
  w.attempt(flaky).stepFailed(w.attempt(flaky).run("send"), 1, 10);
  for (const id of [flaky, moved, killed, cancelled]) w.attempt(id).error("no");
  resume(flaky);
  w.attempt(flaky).error("no");
  w.attempt(rejected).return({ code: 400, message: "unknown address" });
  assert.deepEqual(counts(w, 1), { succeeded: 0, failed: 1, stalled: 4 });

  resume(flaky);
  w.attempt(flaky).return("sent");
  w.must({ kind: "kill", id: killed });
  w.must({ kind: "cancel", id: cancelled });
  w.attempt(cancelled).return({ code: 409, message: "cancelled" });
  register(w, "b");
  resume(moved, "b");
  w.attempt(moved).error("no");
  assert.deepEqual(counts(w, 2), { succeeded: 0, failed: 0, stalled: 1 });
  resume(moved);
  w.attempt(moved).return("sent");
  assert.deepEqual(counts(w, 1), { succeeded: 1, failed: 1, stalled: 3 });
  assert.deepEqual(counts(w, 2), { succeeded: 1, failed: 0, stalled: 0 });
});
