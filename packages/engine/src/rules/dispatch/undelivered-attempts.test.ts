import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { must } from "../../assert.ts";
import type { Invocation } from "../../rows.ts";
import type { ApplySettings } from "../../settings.ts";
import { service } from "../../testing/manifest-builders.ts";
import { World } from "../../testing/test-world.ts";
import {
  DEPLOYMENT_BUSY_CODE,
  DEPLOYMENT_UNAVAILABLE,
  SESSION_CLOSED,
} from "../deployments/circuit-breaker.ts";

const MAIL = [service("mail", ["send"])];

for (const [where, rejectionsMax] of [
  ["with its own retry timer", 100],
  ["in the backlog", 1],
] as const) {
  /** Starts a call whose attempts end with `codes`. The call is backing off afterwards. */
  const failed = (codes: readonly string[], settings: Partial<ApplySettings> = {}) => {
    const world = new World({ settings: { rejectionsMax, ...settings } });
    world.register(MAIL, { id: "v1" });
    const id = world.invoke("mail/send");
    const row = (): Readonly<Invocation> => must(world.tables.invocations.get(id), "invocation");
    const retry = (): string | undefined => {
      for (let ms = 0; ms < 20_000 && row().status !== "running"; ms += 100) world.advance(100);
      assert.equal(row().status, "running");
      return row().deployment;
    };
    for (const code of codes) {
      retry();
      world.lose(id, { code, counted: false });
    }
    return { world, id, row, retry };
  };

  describe(`a call that waits for an unreachable deployment ${where}`, () => {
    it("starts on the replacement if no attempt reached a handler", () => {
      const { world, retry } = failed([DEPLOYMENT_UNAVAILABLE, DEPLOYMENT_BUSY_CODE, DEPLOYMENT_UNAVAILABLE]);
      world.register(MAIL, { id: "v2" });
      assert.equal(retry(), "v2");
      assert.deepEqual(
        ["v1", "v2"].map((id) => world.tables.deployments.get(id)?.live),
        [0, 1],
      );
    });

    for (const code of ["connection-lost", "engine-crashed", "endpoint-refused", SESSION_CLOSED]) {
      it(`stays pinned, and is cancelled by its handler, after ${code}`, () => {
        const { world, id, retry } = failed([DEPLOYMENT_UNAVAILABLE, code, DEPLOYMENT_UNAVAILABLE]);
        world.register(MAIL, { id: "v2" });
        world.must({ kind: "cancel", id });
        assert.equal(retry(), "v1");
      });
    }

    it("gets the timeout of the replacement", () => {
      const { world, row, retry } = failed([DEPLOYMENT_UNAVAILABLE]);
      const handlers = [{ name: "send", kind: "plain", timeoutMs: 5_000 }] as const;
      world.register([{ ...service("mail", []), handlers }], { id: "v2" });
      assert.equal(retry(), "v2");
      world.advance(5_000);
      assert.equal(row().extras?.cancelReason, "timeout");
    });

    it("stays pinned in a log of the seventh edition", () => {
      const { world, retry } = failed([DEPLOYMENT_UNAVAILABLE], { edition: 7 });
      world.register(MAIL, { id: "v2" });
      assert.equal(retry(), "v1");
    });

    it("stays if the replacement lacks its handler", () => {
      const { world, retry } = failed([DEPLOYMENT_UNAVAILABLE]);
      world.register([service("mail", ["other"])], { id: "v2", breaking: true });
      assert.equal(retry(), "v1");
    });

    it("stays on a deployment that an operator chose", () => {
      const { world, id, retry } = failed([DEPLOYMENT_UNAVAILABLE]);
      world.must({ kind: "resume", id, deployment: "v1" });
      world.lose(id, { code: DEPLOYMENT_UNAVAILABLE, counted: false });
      world.register(MAIL, { id: "v2" });
      assert.equal(retry(), "v1");
    });

    it("is cancelled immediately", () => {
      const { world, id, row } = failed([DEPLOYMENT_UNAVAILABLE]);
      world.must({ kind: "cancel", id });
      assert.equal(row().status, "completed");
    });

    it("is cancelled when the attempt that was connecting fails", () => {
      const { world, id, row } = failed([]);
      world.must({ kind: "cancel", id });
      assert.equal(row().status, "running");
      world.lose(id, { code: DEPLOYMENT_UNAVAILABLE, counted: false });
      assert.equal(row().status, "completed");
    });
  });
}
