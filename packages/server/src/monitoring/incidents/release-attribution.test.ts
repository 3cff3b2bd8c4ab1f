import assert from "node:assert/strict";
import { test } from "node:test";

import { HoldfastError, MINUTE, formatIncidentTime } from "@holdfast/protocol";

import { endpoint, service } from "../../../../engine/src/testing/manifest-builders.ts";
import { World } from "../../../../engine/src/testing/test-world.ts";
import { findFailureOnset, suggestUnreachableRollback } from "./release-attribution.ts";

const manifest = endpoint([
  service("billing", ["charge"], { retryPolicy: { initialIntervalMs: 1e9, maxIntervalMs: 1e9 } }),
]);

/** Drives the state machine, with addresses that respond unless they are in `down`. */
class Releases {
  readonly w = new World({ monitored: false });
  readonly down = new Set<string>();
  readonly #engine = {
    tables: this.w.tables,
    store: { countInvocations: () => [] },
    now: () => this.w.now,
    discover: async (url: string) => {
      if (this.down.has(url)) throw new HoldfastError("deployment-unreachable", { url, reason: "refused" });
      return manifest;
    },
  };

  /** Returns the time of the registration. */
  register(id: string, release: object): number {
    this.w.advance(2 * MINUTE);
    const rest = { metadata: {}, headers: {}, force: true, breaking: false, dryRun: false };
    this.w.must({ kind: "register-deployment", id, url: `http://${id}`, manifest, ...rest, release });
    return this.w.now;
  }

  call(succeeding: number, failing: number): void {
    for (let call = 0; call < succeeding + failing; call++) {
      const attempt = this.w.attempt(this.w.invoke("billing/charge"));
      if (call < succeeding) attempt.return("paid");
      else attempt.error("no");
    }
  }

  release(id: string, label: string, succeeding: number, failing: number): number {
    const at = this.register(id, { label });
    this.call(succeeding, failing);
    return at;
  }

  async targetIfUnreachable() {
    return (await suggestUnreachableRollback(this.#engine as never, "billing"))?.command?.match(
      /--to (\S+)/,
    )?.[1];
  }

  async beginning(deployment: string | readonly string[], since: number) {
    const charge = { service: "billing", handler: "charge" };
    const { words, rollBack } = await findFailureOnset(
      { engine: this.#engine as never },
      charge,
      [deployment].flat(),
      since,
    );
    return [words, rollBack?.command?.match(/--to (\S+)/)?.[1]];
  }
}

test("after a broken hotfix, the incident names the first broken release and the last healthy one", async () => {
  const r = new Releases();
  r.release("a", "v1", 12, 0);
  const since = r.release("b", "v2", 0, 12);
  r.release("c", "v3", 0, 30);
  const words = `since release v2 at ${formatIncidentTime(since)}`;
  assert.deepEqual(await r.beginning("c", since), [words, "v1"]);
  r.down.add("http://a");
  r.w.advance(MINUTE);
  assert.deepEqual(await r.beginning("c", since), [words, undefined]);
});

test("a rollback is suggested only when the failure rate is known to be worse", async () => {
  const r = new Releases();
  r.release("a", "v1", 12, 0);
  const since = r.release("b", "v2", 0, 0);
  const reject = () => r.w.attempt(r.w.invoke("billing/charge")).return({ code: 402, message: "declined" });
  reject();
  reject();
  assert.deepEqual(await r.beginning("b", since), [`since ${formatIncidentTime(since)}`, undefined]);
  reject();
  assert.deepEqual(await r.beginning("b", since), [`since release v2 at ${formatIncidentTime(since)}`, "v1"]);
});

test("a rollback does not change which release is blamed", async () => {
  const r = new Releases();
  r.release("a", "v1", 12, 0);
  const since = r.release("b", "v2", 0, 12);
  r.release("c", "v3", 0, 30);
  r.register("a", { intent: "rollback" });
  assert.deepEqual(await r.beginning(["b", "c"], since), [
    `since release v2 at ${formatIncidentTime(since)}`,
    undefined,
  ]);
});

test("no rollback is suggested if the healthy release was overwritten, or if a hotfix works", async () => {
  const r = new Releases();
  r.release("a", "v1", 12, 0);
  const since = r.release("b", "v2", 0, 12);
  r.release("c", "v3", 5, 0);
  assert.deepEqual(await r.beginning("b", since), [
    `since release v2 at ${formatIncidentTime(since)}`,
    undefined,
  ]);
  const later = r.release("c", "v4", 0, 5);
  assert.deepEqual(await r.beginning("c", later), [
    `since release v4 at ${formatIncidentTime(later)}`,
    undefined,
  ]);
});

test("an outage is not blamed on a release that had worked, nor on one that was deployed during it", async () => {
  const r = new Releases();
  r.release("a", "v1", 12, 0);
  r.release("b", "v2", 30, 0);
  r.w.advance(5 * MINUTE);
  const since = r.w.now;
  r.call(0, 40);
  assert.deepEqual(await r.beginning("b", since), [
    `since ${formatIncidentTime(since)}, 5m after release v2`,
    undefined,
  ]);
  r.release("c", "v3", 0, 10);
  assert.deepEqual(await r.beginning("c", since), [`since ${formatIncidentTime(since)}`, undefined]);
});

test("two stalls with the same error on the previous release indicate an outage, even after an in-place deployment", async () => {
  for (const next of ["a", "b"]) {
    const r = new Releases();
    const since = r.release("a", "v1", 25, 2);
    r.release(next, "v2", 0, 10);
    assert.deepEqual(await r.beginning(["a", next], since), [
      `since ${formatIncidentTime(since)}`,
      undefined,
    ]);
  }
});

test("a stall on the previous release does not excuse a release if it is old and isolated, or has another error", async () => {
  const old = new Releases();
  const since = old.release("a", "v1", 25, 1);
  old.call(25, 0);
  old.w.advance(60 * MINUTE);
  old.release("b", "v2", 0, 10);
  assert.equal((await old.beginning(["a", "b"], since))[1], "v1");
  const other = new Releases();
  other.release("a", "v1", 25, 0);
  const at = other.release("b", "v2", 0, 10);
  other.register("a", { intent: "activation" });
  other.call(0, 1);
  other.register("b", { intent: "activation" });
  assert.equal((await other.beginning("b", at))[1], "v1");
});

test("a release that was rolled back is neither suggested nor blamed for a later incident", async () => {
  const r = new Releases();
  r.release("a", "v1", 12, 0);
  const since = r.release("b", "v2", 0, 12);
  r.register("a", { intent: "rollback" });
  assert.equal((await r.beginning("b", since))[1], undefined);
  const later = r.release("b", "v3", 0, 12);
  assert.deepEqual(await r.beginning("b", later), [`since release v3 at ${formatIncidentTime(later)}`, "v1"]);
});

test("an unreachable release gets a rollback only if it has not proven healthy and the target responds", async () => {
  const r = new Releases();
  r.release("a", "v1", 12, 0);
  r.release("b", "v2", 0, 0);
  assert.equal(await r.targetIfUnreachable(), "v1");
  r.call(12, 0);
  assert.equal(await r.targetIfUnreachable(), undefined);
  r.release("c", "v3", 0, 0);
  r.down.add("http://b");
  assert.equal(await r.targetIfUnreachable(), undefined);
});
