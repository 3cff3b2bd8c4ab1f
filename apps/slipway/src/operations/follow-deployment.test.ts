import assert from "node:assert/strict";
import { test } from "node:test";

import { failingWorkers, followDeployment } from "./follow-deployment.ts";

test("a finished deployment is followed until its last step is recorded, ignoring steps interrupted by a crash", async () => {
  const steps = [
    { name: "build", attempt: 1, status: "begun" },
    { name: "build", attempt: 2, status: "done" },
  ];
  const seen = ["begun", "done"].map((status) => ({
    status: "ready",
    steps: [...steps, { name: "switch", attempt: 1, status }],
  }));
  const last = seen.at(-1);
  const read = () => Promise.resolve(seen.shift());
  assert.equal(
    await followDeployment({ read, onChange: () => undefined, signal: new AbortController().signal }),
    last,
  );
});

test("a live deployment is followed until no worker is pending", async () => {
  const seen = ["pending", "pending", "overdue"].map((status) => ({
    status: "ready",
    steps: [],
    workers: [
      { name: "clock", instances: [] },
      { name: "mail", readiness: { status } },
    ],
  }));
  const last = seen.at(-1);
  const read = () => Promise.resolve(seen.shift());
  assert.equal(
    await followDeployment({ read, onChange: () => undefined, signal: new AbortController().signal }),
    last,
  );
});

test("a live deployment is followed until its workers run or fail persistently", async () => {
  for (const end of [
    { status: "healthy" },
    { status: "restarting", trouble: { kind: "start", reason: "exit code 3" } },
  ]) {
    const seen = [{ status: "starting" }, { status: "restarting" }, end].map((instance) => ({
      status: "ready",
      steps: [],
      workers: [{ name: "mail", instances: [instance] }],
    }));
    const read = () => Promise.resolve(seen.shift());
    const ended = await followDeployment({
      read,
      onChange: () => undefined,
      signal: new AbortController().signal,
    });
    assert.deepEqual([seen.length, failingWorkers(ended).length], [0, end.trouble === undefined ? 0 : 1]);
  }
});

test("a live deployment is followed for as long as its switch waits for a region that lags", async (t) => {
  let now = 0;
  t.mock.method(Date, "now", () => (now += 60_000));
  const seen = ["begun", "begun", "done"].map((status) => ({
    status: "ready",
    isLive: true,
    steps: [{ name: "switch", attempt: 1, status }],
    notes: ["eu: the edge replica a does not have the latest routes."],
  }));
  const last = seen.at(-1);
  const read = () => Promise.resolve(seen.shift());
  assert.equal(
    await followDeployment({ read, onChange: () => undefined, signal: new AbortController().signal }),
    last,
  );
});
