import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "node:test";

import { ServerProblemLog, warnOfProblems } from "../../../hosts/standalone/problem-log.ts";
import { DEPLOYMENT } from "../../../ingress/testing/ingress-harness.ts";
import { AdminHarness } from "../../testing/admin-harness.ts";
import { serverCertificateProblems, serverProblems } from "./server-problems.ts";

const DAY_MS = 86_400_000;

let harness: AdminHarness;
before(async () => {
  harness = await AdminHarness.start();
});
after(() => harness.close());

async function statusNow(): Promise<string> {
  return (await harness.get("/health")).json.status;
}

describe("server problems", () => {
  beforeEach(() => {
    harness.engine.healthNow = {};
  });

  it("are empty for a healthy server", async () => {
    assert.deepEqual(serverProblems(harness.engine), []);
    assert.equal(await statusNow(), "ok");
  });

  it("include an unreachable deployment that an invocation needs", async () => {
    harness.engine.healthNow = { deploymentsUnreachable: [DEPLOYMENT] };
    assert.deepEqual(serverProblems(harness.engine), []);
    const id = await harness.invoke({ service: "Greeter", handler: "hang" });
    const [problem, ...others] = serverProblems(harness.engine);
    assert.deepEqual(others, []);
    assert.equal(problem.deployment, DEPLOYMENT);
    assert.match(
      problem.message,
      /^The handlers at http\S+ \(.*Greeter.*\) are unreachable; 1 invocation needs them\. Start their process, or change the deployment's address$/,
    );
    // The status stays "ok", because an orchestrator that restarted the server would only interrupt its other work.
    assert.equal(await statusNow(), "ok");
    await harness.engine.propose({ kind: "kill", id });
    assert.deepEqual(serverProblems(harness.engine), []);
  });

  it("include a clock that is ahead, and operator-supplied times are adjusted for it", async () => {
    harness.engine.healthNow = { clockAheadMs: 10 * DAY_MS };
    assert.match(serverProblems(harness.engine)[0].message, /clock is 10d ahead/);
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

describe("certificate problems", () => {
  beforeEach(() => {
    harness.engine.healthNow = {};
  });

  const now = Date.parse("2030-06-01T00:00:00Z");
  const files = { certFile: "/tls/a.crt", keyFile: "/tls/a.key" };
  const found = (validFor: readonly [number, number], failure?: string) => {
    const [validFrom = 0, validUntil = 0] = validFor.map((days) => now + days * DAY_MS);
    const current = { cert: "", key: "", validFrom, validUntil };
    return serverCertificateProblems({ files, current, failure }, now).map(({ code }) => code);
  };

  it("include a certificate that has expired or expires within two weeks", () => {
    assert.deepEqual(found([-76, 14.1]), []);
    assert.deepEqual(found([-76, 13.9]), ["certificate-ends"]);
    assert.deepEqual(found([-90, -1]), ["certificate-ends"]);
  });

  it("include a short-lived certificate only in the last quarter of its lifetime", () => {
    assert.deepEqual(found([-4, 2]), []);
    assert.deepEqual(found([-5, 1]), ["certificate-ends"]);
  });

  it("include a certificate that is not yet valid, and unusable files", () => {
    assert.deepEqual(found([1, 90]), ["certificate-not-yet-valid"]);
    assert.deepEqual(found([-1, 89], "its key is missing"), ["certificate-invalid"]);
  });
});

describe("the problem log", () => {
  beforeEach(() => {
    harness.engine.healthNow = {};
  });

  it("logs each problem once, and logs when it is resolved", () => {
    const told: string[] = [];
    const down = { code: "deployment-unavailable", message: "1 waits", deployment: "dp_1" };
    let problems = [down];
    const log = new ServerProblemLog(
      () => problems,
      ({ message }, lastedMs) => told.push(lastedMs === undefined ? message : `Over: ${message}`),
    );
    log.poll();
    problems = [{ ...down, message: "2 wait" }];
    log.poll();
    problems = [];
    log.poll();
    log.poll();
    log.close();
    assert.deepEqual(told, ["1 waits", "Over: 2 wait"]);
  });

  /** Returns the warnings for a sequence of checks. */
  async function warningsFor(t, ...checks): Promise<string[]> {
    t.mock.timers.enable({ apis: ["setInterval"] });
    const warnings: string[] = [];
    await using opened = new AsyncDisposableStack();
    warnOfProblems(
      () => checks.shift(),
      (message) => warnings.push(message),
      opened,
    );
    while (checks.length > 0) t.mock.timers.tick(1_000);
    return warnings;
  }

  it("logs when a slow disk becomes a full disk, and resolves only the last cause", async (t) => {
    const [slow, full] = ["slow", "full"].map((message) => [{ code: "degraded", message }]);
    assert.deepEqual(await warningsFor(t, slow, slow, full, []), ["slow", "full", "Resolved: full"]);
  });

  it("logs each of two alternating causes once in an outage", async (t) => {
    const [reset, closed] = ["reset", "closed"].map((message) => [{ code: "degraded", message }]);
    assert.deepEqual(await warningsFor(t, reset, closed, reset, closed, [], reset), [
      "reset",
      "closed",
      "Resolved: closed",
      "reset",
    ]);
  });

  for (const codes of [
    ["degraded", "failed"],
    ["disk-budget-nearly-used", "disk-budget-exceeded"],
    ["partition-under-replicated", "cluster-no-followers"],
    ["subscription-commit-fails", "subscription-failing"],
  ])
    it(`does not resolve ${codes[0]} when it becomes ${codes[1]}`, async (t) => {
      assert.deepEqual(await warningsFor(t, ...codes.map((code) => [{ code, message: code }])), codes);
    });

  it("does not claim that an expired report is resolved", async (t) => {
    const lost = { code: "shared-log-mismatch", message: "lost" };
    assert.deepEqual(await warningsFor(t, [lost], []), ["lost", "No longer reported: lost"]);
  });
});
