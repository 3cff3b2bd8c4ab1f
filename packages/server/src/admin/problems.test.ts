import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "node:test";

import { DEPLOYMENT } from "../ingress/testing/ingress-harness.ts";
import { ProblemLog } from "../server/problem-log.ts";
import { certificateProblems, problemsOf } from "./problems.ts";
import { AdminHarness } from "./testing/admin-harness.ts";

const DAY_MS = 86_400_000;

let harness: AdminHarness;
before(async () => {
  harness = await AdminHarness.start();
});
after(() => harness.close());

async function statusNow(): Promise<string> {
  return (await harness.get("/health")).json.status;
}

describe("problems of a server", () => {
  beforeEach(() => {
    harness.engine.healthNow = {};
  });

  it("are none while everything is in order", async () => {
    assert.deepEqual(problemsOf(harness.engine), []);
    assert.equal(await statusNow(), "ok");
  });

  it("are handlers that an invocation needs and that cannot be reached", async () => {
    harness.engine.healthNow = { deploymentsUnreachable: [DEPLOYMENT] };
    assert.deepEqual(problemsOf(harness.engine), []);
    const id = await harness.invoke({ service: "Greeter", handler: "hang" });
    const [problem, ...others] = problemsOf(harness.engine);
    assert.deepEqual(others, []);
    assert.equal(problem.deployment, DEPLOYMENT);
    assert.match(
      problem.message,
      /^The handlers at http\S+ \(.*Greeter.*\) .* reached; 1 invocation needs them\. Start their process, or change its address$/,
    );
    // An orchestrator that restarted the server would only interrupt its other work.
    assert.equal(await statusNow(), "ok");
    await harness.engine.propose({ kind: "kill", id });
    assert.deepEqual(problemsOf(harness.engine), []);
  });

  it("are a clock that is ahead, and a time given by a person is of their clock", async () => {
    harness.engine.healthNow = { clockAheadMs: 10 * DAY_MS };
    assert.match(problemsOf(harness.engine)[0].message, /clock is 10d ahead/);
    const startAt = harness.engine.time + DAY_MS;
    const id = await harness.invoke({ service: "Greeter", handler: "hang" }, { startAt });
    const { status } = await harness.send("POST", `/invocations/${id}/reschedule`, {
      at: "2031-01-01T00:00:00Z",
    });
    assert.equal(status, 200);
    const body = harness.engine.proposed.findLast(({ kind }) => kind === "reschedule");
    assert.equal(body?.kind === "reschedule" && body.startAt, Date.parse("2031-01-11T00:00:00Z"));
  });
});

describe("problems of a certificate", () => {
  beforeEach(() => {
    harness.engine.healthNow = {};
  });

  const now = Date.parse("2030-06-01T00:00:00Z");
  const files = { certFile: "/tls/a.crt", keyFile: "/tls/a.key" };
  const found = (validFor: readonly [number, number], failure?: string) => {
    const [validFrom = 0, validUntil = 0] = validFor.map((days) => now + days * DAY_MS);
    const current = { cert: "", key: "", validFrom, validUntil };
    return certificateProblems({ files, current, failure }, now).map(({ code }) => code);
  };

  it("are its end within two weeks, and what is already over", () => {
    assert.deepEqual(found([-76, 14.1]), []);
    assert.deepEqual(found([-76, 13.9]), ["certificate-ends"]);
    assert.deepEqual(found([-90, -1]), ["certificate-ends"]);
  });

  it("are, if it is only for some days, the end of its last quarter", () => {
    assert.deepEqual(found([-4, 2]), []);
    assert.deepEqual(found([-5, 1]), ["certificate-ends"]);
  });

  it("are a beginning that is yet to come, and files that cannot be used", () => {
    assert.deepEqual(found([1, 90]), ["certificate-not-yet-valid"]);
    assert.deepEqual(found([-1, 89], "its key is missing"), ["certificate-invalid"]);
  });
});

describe("the log of problems", () => {
  beforeEach(() => {
    harness.engine.healthNow = {};
  });

  it("has each one once, and its end", () => {
    const told: string[] = [];
    const down = { code: "deployment-unavailable", message: "1 waits", deployment: "dp_1" };
    let problems = [down];
    const log = new ProblemLog(
      () => problems,
      ({ message }, lastedMs) => told.push(lastedMs === undefined ? message : `Over: ${message}`),
    );
    log.look();
    problems = [{ ...down, message: "2 wait" }];
    log.look();
    problems = [];
    log.look();
    log.look();
    log.close();
    assert.deepEqual(told, ["1 waits", "Over: 2 wait"]);
  });

  it("says when a slow disk has become a full one", () => {
    const told: string[] = [];
    let message = "The disk is slow";
    const log = new ProblemLog(
      () => [{ code: "degraded", message }],
      (problem, lastedMs) => told.push(lastedMs === undefined ? problem.message : `Over: ${problem.message}`),
    );
    log.look();
    message = "The disk is full";
    log.look();
    log.close();
    assert.deepEqual(told, ["The disk is slow", "The disk is full", "Over: The disk is slow"]);
  });
});
