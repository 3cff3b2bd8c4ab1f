/**
 * Tests operator-defined scope limits on a whole server: which invocations run, which wait, and what persists after a
 * restart.
 */

import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "node:test";

import { LIMIT_RULES_MAX } from "@holdfast/engine";
import { service } from "@holdfast/sdk";
import { TemporaryDirectory, until } from "@holdfast/testkit";

import { loadConfig } from "../../../hosts/standalone/config.ts";
import type { RunningServer } from "../../../hosts/standalone/running-server.ts";
import { startServer } from "../../../hosts/standalone/server.ts";
import { assertProblem, send, type HarnessResponse } from "../../../ingress/testing/ingress-harness.ts";

/** The running invocations, each with a function that finishes it. */
const running = new Map<string, () => void>();

const work = service("work", {
  hold: async (ctx, name: string) =>
    ctx.run("hold", async ({ signal }) => {
      await new Promise<void>((resolve) => {
        running.set(name, resolve);
        // Finish on abort, because after a restart in this process, a step does not run again until its earlier execution
        // has finished.
        signal.addEventListener("abort", () => resolve());
      });
      running.delete(name);
    }),
});

const directory = new TemporaryDirectory().path;
let server: RunningServer;

const start = (): Promise<RunningServer> =>
  startServer({
    config: loadConfig({
      arguments: { data: directory, "ingress.port": 0, "admin.port": 0, "session.drainTimeout": "1ms" },
    }),
    services: [work],
    onWarning: () => {},
  });

before(async () => {
  server = await start();
});
after(async () => {
  await server.close();
});

const admin = (method: string, path: string, json?: unknown): Promise<HarnessResponse> =>
  send(server.adminUrl + path, { method, ...(json === undefined ? {} : { json }) });

const setRule = async (rule: object): Promise<HarnessResponse["json"]> => {
  const response = await admin("PUT", "/limits/rules", rule);
  assert.equal(response.status, 200, response.text);
  return response.json;
};

const listed = async (): Promise<HarnessResponse["json"]> => (await admin("GET", "/limits/rules")).json.items;

async function hold(scope: string, names: readonly string[], limitKey = ""): Promise<readonly string[]> {
  const ids: string[] = [];
  for (const name of names) {
    const path = `/restate/scope/${scope}/send/work/hold?limit-key=${limitKey}`;
    ids.push((await send(server.ingressUrl + path, { json: name })).json.invocationId);
  }
  return ids;
}

async function statuses(scope: string): Promise<readonly string[]> {
  const { items } = (await admin("GET", `/invocations?scope=${scope}&status=running,ready`)).json;
  return items.map(({ status }: { readonly status: string }) => status).toReversed();
}

/** Waits until exactly these invocations are running. */
async function untilRunning(...names: readonly string[]): Promise<void> {
  await until(() => names.length === running.size && names.every((name) => running.has(name)));
}

describe("limits on scopes", () => {
  beforeEach(async () => {
    for (const { pattern } of await listed()) await admin("DELETE", `/limits/rules?pattern=${pattern}`);
  });

  describe("with a concurrency limit of two", () => {
    const names = ["1", "2", "3", "4"];

    it("two of four run, and the others report what they are waiting for", async () => {
      await setRule({ pattern: "s", concurrency: 2, description: "small machine" });
      const [, , third = ""] = await hold("s", names, "a/b");
      await untilRunning("1", "2");
      assert.deepEqual(await statuses("s"), ["running", "running", "ready", "ready"]);
      const [rule] = await listed();
      const { pattern, concurrency, description, disabled, lanes, running: now, waiting } = rule;
      assert.deepEqual(
        [pattern, concurrency, description, disabled, lanes, now, waiting],
        ["s", 2, "small machine", false, 1, 2, 2],
      );
      const detail = (await admin("GET", `/invocations/${third}`)).json;
      assert.deepEqual([detail.scope, detail.limitKey], ["s", "a/b"]);
      assert.match(detail.waitingFor[0].detail, /^a concurrency slot in s: the rule "s" allows 2 at a time$/);
      running.get("1")?.();
      await untilRunning("2", "3");
      for (const name of ["2", "3", "4"]) {
        await until(() => running.has(name));
        running.get(name)?.();
      }
      await until(async () => (await statuses("s")).length === 0);
    });

    const changes: ReadonlyArray<readonly [what: string, change: () => Promise<unknown>, now: string[]]> = [
      [
        "raising it starts one more invocation",
        () => setRule({ pattern: "t", concurrency: 3 }),
        ["1", "2", "3"],
      ],
      [
        "disabling it starts all invocations",
        () => setRule({ pattern: "t", concurrency: 2, disabled: true }),
        names,
      ],
      ["removing it starts all invocations", () => admin("DELETE", "/limits/rules?pattern=t"), names],
      [
        "lowering it does not stop running invocations",
        () => setRule({ pattern: "t", concurrency: 1 }),
        ["1", "2"],
      ],
    ];
    for (const [what, change, now] of changes) {
      it(what, async () => {
        await setRule({ pattern: "t", concurrency: 2 });
        await hold("t", names);
        await untilRunning("1", "2");
        await change();
        await untilRunning(...now);
        assert.equal((await statuses("t")).filter((status) => status === "running").length, now.length);
        for (const name of names) {
          await until(() => running.has(name));
          running.get(name)?.();
        }
        await until(async () => (await statuses("t")).length === 0);
      });
    }

    it("two still run after a restart, whether or not a checkpoint was written", async () => {
      await setRule({ pattern: "*", concurrency: 2 });
      await hold("r", names);
      await untilRunning("1", "2");
      const before = await listed();
      for (const isStored of [false, true]) {
        if (isStored) await server.engine.checkpoint();
        await server.close();
        running.clear();
        server = await start();
        await until(() => running.size === 2);
        assert.deepEqual(await listed(), before);
        assert.deepEqual((await statuses("r")).toSorted(), ["ready", "ready", "running", "running"]);
      }
      while ((await statuses("r")).length > 0) for (const end of running.values()) end();
    });
  });

  describe("rules", () => {
    it("are identified by their pattern, ignoring whitespace and a trailing slash", async () => {
      await setRule({ pattern: " a/b/ ", concurrency: 1 });
      assert.equal((await setRule({ pattern: "a/b" })).concurrency, undefined);
      assert.deepEqual(
        (await listed()).map(({ pattern }: { readonly pattern: string }) => pattern),
        ["a/b"],
      );
    });

    it("can be changed conditionally on their version", async () => {
      const { version } = await setRule({ pattern: "a", concurrency: 1, expectedVersion: 0 });
      const late = await admin("PUT", "/limits/rules", { pattern: "a", concurrency: 9, expectedVersion: 0 });
      assertProblem(late, 409, "limit-rule-conflict", "admin");
      assert.deepEqual(late.json.details.patterns, ["a"]);
      const wrong = await admin("DELETE", `/limits/rules?pattern=a&expectedVersion=${version + 1}`);
      assertProblem(wrong, 409, "limit-rule-conflict", "admin");
      assert.equal((await listed())[0].concurrency, 1);
      const removed = await admin("DELETE", `/limits/rules?pattern=a&expectedVersion=${version}`);
      assert.deepEqual([removed.status, removed.json.version], [200, version]);
    });

    const rejected: ReadonlyArray<readonly [what: string, rule: object, status: number, error: string]> = [
      ["no pattern", { concurrency: 1 }, 400, "request-invalid"],
      ["an empty pattern", { pattern: "" }, 400, "limit-rule-invalid"],
      ["an empty part", { pattern: "a//b" }, 400, "limit-rule-invalid"],
      ["four parts", { pattern: "a/b/c/d" }, 400, "limit-rule-invalid"],
      ["half a wildcard", { pattern: "a*" }, 400, "limit-rule-invalid"],
      ["a part that no scope can be", { pattern: "é" }, 400, "limit-rule-invalid"],
      ["a part that is too long", { pattern: "a".repeat(37) }, 400, "limit-rule-invalid"],
      ["a rate without a time", { pattern: "a", rate: "100" }, 400, "limit-rule-invalid"],
      ["a burst without a rate", { pattern: "a", burst: 5 }, 400, "limit-rule-invalid"],
      ["a singleton for a scope", { pattern: "a", singleton: "drop" }, 400, "limit-rule-invalid"],
      ["all services", { handler: "*/*", concurrency: 1 }, 400, "limit-rule-invalid"],
      ["two names", { pattern: "a", handler: "mail/*" }, 400, "request-invalid"],
      ["half an invocation", { pattern: "a", concurrency: 1.5 }, 400, "request-invalid"],
      ["a novel", { pattern: "a", description: "x".repeat(501) }, 400, "request-invalid"],
      ["a misspelt field", { pattern: "a", concurency: 1 }, 400, "request-invalid"],
    ];
    for (const [what, rule, status, error] of rejected) {
      it(`are rejected with ${what}`, async () => {
        assertProblem(await admin("PUT", "/limits/rules", rule), status, error, "admin");
        assert.deepEqual(await listed(), []);
      });
    }

    it("cannot be removed if they do not exist", async () => {
      assertProblem(
        await admin("DELETE", "/limits/rules?pattern=nobody"),
        404,
        "limit-rule-not-found",
        "admin",
      );
      assertProblem(await admin("DELETE", "/limits/rules?pattern=a*"), 400, "limit-rule-invalid", "admin");
      assertProblem(await admin("DELETE", "/limits/rules"), 400, "request-invalid", "admin");
    });

    it("are limited to the maximum number that one change can write", async () => {
      const all = Array.from({ length: LIMIT_RULES_MAX }, (_, index) => ({ pattern: `s${index}` }));
      assert.equal((await admin("PUT", "/limits/rules", all)).json.length, LIMIT_RULES_MAX);
      assertProblem(
        await admin("PUT", "/limits/rules", { pattern: "more" }),
        400,
        "limit-rule-invalid",
        "admin",
      );
      assert.equal((await setRule({ pattern: "s1", concurrency: 3 })).concurrency, 3);
      const removed = await admin("POST", "/limits/rules/bulk-delete", all);
      assert.equal(removed.json.length, LIMIT_RULES_MAX);
    });
  });
});
