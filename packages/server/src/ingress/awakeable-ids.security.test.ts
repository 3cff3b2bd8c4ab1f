/**
 * Knowing an awakeable's ID grants the right to complete it. The ID is derived from its invocation's ID, so these tests
 * check that the invocation ID cannot be guessed.
 */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { describe, it } from "node:test";

import { FIRST_AWAKEABLE_INDEX, formatAwakeableId, parseInvocationId } from "@holdfast/protocol";

import { systemClock } from "../base/clock.ts";
import { createAuthentication } from "../hosts/standalone/authentication-settings.ts";
import { loadConfig } from "../hosts/standalone/config.ts";
import { InvocationIdGenerator } from "../runtime/processor/invocation-ids.ts";
import { assertProblem, IngressHarness } from "./testing/ingress-harness.ts";

const SAMPLES = 4_000;
const plain = { service: "S", handler: "h", key: "", isRun: false };
const keyed = { ...plain, key: "k" };
const workflow = { service: "W", handler: "run", key: "order-17", isRun: true };
const idempotent = { ...plain, idempotencyKey: "payment-17" };
/**
 * The ranges of the random bytes. An ID consists of a partition key (8 bytes; for a plain call, 5 random and 3 of time) and
 * a ULID (6 bytes of time, 10 random).
 */
const RANDOM_OF_KEYED = [14, 24] as const;
const RANDOM_OF_PLAIN = [0, 5] as const;

function rawIds(address: typeof plain): Uint8Array[] {
  // Use one timestamp for all IDs, so that time is not what makes them differ.
  const ids = new InvocationIdGenerator(() => 1_900_000_000_000);
  return Array.from({ length: SAMPLES }, () => {
    const raw = parseInvocationId(ids.forInvocation(address));
    assert.ok(raw !== undefined);
    return raw;
  });
}

/**
 * Asserts that every bit is set in about half of the samples. With six standard deviations, one run in a million fails by
 * chance.
 */
function assertRandom(raws: readonly Uint8Array[], [from, to]: readonly [number, number]): void {
  const allowed = 6 * Math.sqrt(SAMPLES / 4);
  for (let byte = from; byte < to; byte++) {
    for (let bit = 0; bit < 8; bit++) {
      const set = raws.filter((raw) => (((raw[byte] ?? 0) >> bit) & 1) === 1).length;
      assert.ok(Math.abs(set - SAMPLES / 2) < allowed, `byte ${byte} bit ${bit}: ${set} of ${SAMPLES}`);
    }
  }
  const texts = new Set(raws.map((raw) => Buffer.from(raw.subarray(from, to)).toString("hex")));
  assert.equal(texts.size, SAMPLES);
}

describe("the ID of an awakeable", () => {
  it("has 120 random bits for a plain service call, and 80 for an object or a workflow", () => {
    const plainIds = rawIds(plain);
    assertRandom(plainIds, RANDOM_OF_PLAIN);
    assertRandom(plainIds, RANDOM_OF_KEYED);
    assertRandom(rawIds(keyed), RANDOM_OF_KEYED);
    assertRandom(rawIds(workflow), RANDOM_OF_KEYED);
  });

  it("of a call with an idempotency key is derived from that key if there is no secret", () => {
    const [here, there] = [new InvocationIdGenerator(Date.now), new InvocationIdGenerator(Date.now)];
    const known = formatAwakeableId(there.forInvocation(idempotent), FIRST_AWAKEABLE_INDEX);
    assert.equal(formatAwakeableId(here.forInvocation(idempotent), FIRST_AWAKEABLE_INDEX), known);
  });

  it("is derived from both the key and the secret if there is a secret", () => {
    const ids = ["", "secret-1", "secret-2", "secret-1"].map((secret) =>
      new InvocationIdGenerator(Date.now, secret).forInvocation(idempotent),
    );
    assert.equal(new Set(ids).size, 3);
    assert.equal(ids[1], ids[3]);
    const secretIds = new InvocationIdGenerator(Date.now, "secret");
    const raws = Array.from({ length: SAMPLES }, (_, n) =>
      parseInvocationId(secretIds.forInvocation({ ...idempotent, idempotencyKey: String(n) })),
    ).filter((raw) => raw !== undefined);
    assertRandom(raws, [8, 24]);
  });
});

describe("completing an awakeable", () => {
  const id = formatAwakeableId(
    new InvocationIdGenerator(Date.now).forInvocation(plain),
    FIRST_AWAKEABLE_INDEX,
  );

  it("requires an authenticated caller if authentication is enabled, not just the ID", async (t) => {
    const tokens = [`ada=${createHash("sha256").update("of-ada").digest("hex")}`];
    const { values } = loadConfig({ arguments: { "ingress.auth": "token", "ingress.tokens": tokens } });
    const harness = await IngressHarness.start(() => ({
      authenticate: createAuthentication(values, systemClock, () => {}),
    }));
    t.after(() => harness.close());
    for (const verb of ["resolve", "reject"]) {
      assertProblem(
        await harness.request(`/restate/awakeables/${id}/${verb}`, { json: 1 }),
        401,
        "unauthorized",
      );
    }
    assert.deepEqual(
      harness.engine.proposed.filter(({ kind }) => kind === "signal"),
      [],
    );
    const headers = { authorization: "Bearer of-ada" };
    const response = await harness.request(`/restate/awakeables/${id}/resolve`, { json: 1, headers });
    assert.deepEqual([response.status, response.json], [202, { status: "ignored" }]);
  });

  it("cannot be used to send the engine's own signals, including cancel", async (t) => {
    const harness = await IngressHarness.start();
    t.after(() => harness.close());
    const invocation = new InvocationIdGenerator(Date.now).forInvocation(plain);
    for (let index = 0; index < FIRST_AWAKEABLE_INDEX; index++) {
      const path = `/restate/awakeables/${formatAwakeableId(invocation, index)}/resolve`;
      assertProblem(await harness.request(path, { json: 1 }), 400, "awakeable-id-invalid");
    }
    assert.deepEqual(
      harness.engine.proposed.filter(({ kind }) => kind === "signal"),
      [],
    );
  });

  it("does not leak the ID: nothing is logged, and responses do not lead a browser to another page", async (t) => {
    const printed: unknown[] = [];
    for (const method of ["log", "info", "warn", "error", "debug"] as const) {
      t.mock.method(console, method, (...words: unknown[]) => void printed.push(words));
    }
    const harness = await IngressHarness.start();
    t.after(() => harness.close());
    for (const text of [id, `${id}x`, "sign_1"]) {
      const response = await harness.request(`/restate/awakeables/${text}/resolve`, {
        body: "{",
        headers: { "content-type": "application/json" },
      });
      assert.equal(response.headers.get("location"), null);
      assert.deepEqual(
        [response.headers.get("content-type"), response.headers.get("x-content-type-options")],
        ["application/json", "nosniff"],
      );
    }
    assert.deepEqual(printed, []);
  });
});
