import assert from "node:assert/strict";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { setImmediate } from "node:timers/promises";

import { TemporaryDirectory, temporaryDirectory } from "@holdfast/testkit";

import { toStoredK8sPatch } from "../../../model/patch/parse-kubernetes-patch.ts";
import { desiredWithRun, scheduledRun } from "../../local/testing/scheduled-run.ts";
import { buildK8sManifests, toK8sWorkload, toScheduledWorkload } from "../desired-objects.ts";
import { K8S_ANNOTATIONS, K8S_LABELS } from "../resource-kinds.ts";
import { FakeNamespace } from "../testing/fake-namespace.ts";
import { K8sScheduledJobs } from "./scheduled-jobs.ts";

it("gives a scheduled command the release command's pod, with its own command and deadline", () => {
  const site = { region: "fra", identity: "secret", graceMs: 30_000 };
  const shared = {
    serviceAccountName: "shop",
    containers: [{ name: "app" }, { name: "proxy", image: "proxy" }],
    volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data" } }],
  };
  const migration = { containers: [{ name: "app", command: ["/migrate"], args: ["up"] }] };
  const patch = toStoredK8sPatch([
    { kind: "Deployment", spec: { template: { metadata: { labels: { team: "shop" } }, spec: shared } } },
    { kind: "Job", spec: { activeDeadlineSeconds: 5, template: { spec: migration } } },
  ]);
  const spec = {
    deployment: "shop-1",
    start: "/app",
    files: "shop",
    cluster: { place: "shop/production", patch },
  };
  const build = (program) => buildK8sManifests(site, program, { reference: "shop" });
  const run = scheduledRun("/app invoices", { deadline: 60_000, variables: { DUE: "today" } });
  const [secret, job] = build(toScheduledWorkload(site, spec, run, 0));
  const [releaseSecret, release] = build(toK8sWorkload(site, spec, "release"));

  assert.deepEqual(secret, releaseSecret);
  const pod = job.spec.template.spec;
  assert.deepEqual({ ...pod, containers: [] }, { ...release.spec.template.spec, containers: [] });
  assert.deepEqual(
    [pod.serviceAccountName, pod.initContainers[0].name, pod.readinessGates.length],
    ["shop", "proxy", 1],
  );
  assert.deepEqual(
    pod.containers.map(({ command, args }) => [command, args]),
    [[["/app", "invoices"], undefined]],
  );
  assert.deepEqual([job.spec.backoffLimit, job.spec.activeDeadlineSeconds], [0, 63]);
  assert.equal(job.metadata.annotations["slipway/files"], "shop");
});

const NO_IMAGE = { waiting: { reason: "ImagePullBackOff" } };
const CREATING = { waiting: { reason: "ContainerCreating" } };
const NEVER_RAN = { terminated: { exitCode: 137, reason: "ContainerStatusUnknown", startedAt: null } };
const RUNNING = { running: { startedAt: "2030-01-01T00:00:00Z" } };

/** Requests a run from a new leader. The Job exists until the run is stopped. */
async function takeOver(t, { run, job, stop, outcome }) {
  const site = { region: "fra", identity: "secret", graceMs: 30_000 };
  const [spec, folder] = [{ deployment: "shop-1", start: "/app" }, temporaryDirectory(t)];
  const { name } = toScheduledWorkload(site, spec, run, 0);
  const namespace = new FakeNamespace();
  // A saved exit code is known before the cluster has responded.
  namespace.isUnreachable = outcome !== undefined;
  namespace.objects = { Job: [{ metadata: { name, labels: { [K8S_LABELS.program]: name }, ...job } }] };
  const jobs = new K8sScheduledJobs({
    site,
    stops: stop === undefined ? {} : { [name]: stop },
    namespace,
    closing: t.signal,
    reconciler: { hasLost: () => false, rejections: new Map() },
    outcomes: { outcomeOf: () => outcome, confirm: async () => outcome },
    logs: { isDraining: () => false, end: () => undefined },
    newWaitTimer: () => ({ check: () => undefined }),
    logPath: () => join(folder, "log"),
    programs: () => [],
    onChange: () => jobs.runs.wasStopped(run.id) && (namespace.objects = {}),
    until: poll,
  });
  jobs.apply(desiredWithRun(1, run));
  const result = await jobs.runs.run(spec, run, t.signal);
  assert.deepEqual(Object.keys(jobs.memory), result.outcome === "not_started" ? [] : [name]);
  jobs.apply({ generation: 2, instances: [] });
  assert.deepEqual(jobs.memory, {});
  return result;
}

async function poll(query, signal) {
  for (let result = query(); ; result = query()) {
    if (result !== undefined) return result;
    await setImmediate(undefined, { signal });
  }
}

for (const exitCode of [undefined, 0, 143])
  it(`completes an earlier leader's stop of a run with the exit code ${exitCode}`, async (t) => {
    const outcome = exitCode === undefined ? undefined : { kind: "exited", exitCode };
    const stop = { outcome: "timed_out", reason: "it exceeded its timeout" };
    assert.deepEqual(await takeOver(t, { run: scheduledRun("/app"), stop, outcome }), { ...stop, lines: [] });
  });

for (const [outcome, attempt] of [
  ["not_started", "this Job"],
  ["interrupted", "a deleted Job"],
])
  it(`reports an overdue run with a suspended Job as ${outcome} if ${attempt} has claimed its start`, async (t) => {
    const job = { uid: "this Job", annotations: { [K8S_ANNOTATIONS.inactive]: "true" } };
    const run = scheduledRun("/app", { deadline: 0, claimStart: (uid) => setImmediate(uid === attempt) });
    assert.equal((await takeOver(t, { run, job })).outcome, outcome);
  });

for (const [outcome, situation, nodeName, first, state] of [
  ["not_started", "gets no node", undefined, undefined, undefined],
  ["not_started", "gets no image", "node-1", NO_IMAGE, NEVER_RAN],
  ["interrupted", "starts after it was abandoned", "node-1", NO_IMAGE, RUNNING],
  ["interrupted", "is on a node that never reports it", "node-1", undefined, undefined],
  ["interrupted", "is on a node that falls silent while creating it", "node-1", CREATING, CREATING],
] as const)
  it(`reports a run as ${outcome} if its pod ${situation}`, async () => {
    using folder = new TemporaryDirectory();
    const site = { region: "fra", identity: "secret", graceMs: 30_000 };
    const [spec, run] = [{ deployment: "shop-1", start: "/app" }, scheduledRun("/app invoices")];
    const { name } = toScheduledWorkload(site, spec, run, 0);
    const metadata = { name, labels: { [K8S_LABELS.program]: name } };
    const podIn = (current) => ({
      metadata,
      spec: { nodeName, containers: [{ name: "app" }] },
      status: { phase: "Pending", containerStatuses: current && [{ name: "app", state: current }] },
    });
    const namespace = new FakeNamespace();
    namespace.objects = { Job: [{ metadata }], Pod: [podIn(first)] };
    const [stopped, ended] = [Promise.withResolvers(), []];
    const end = (program) => ended.push(program);
    const jobs = new K8sScheduledJobs({
      site,
      stops: {},
      namespace,
      reconciler: { hasLost: () => false, rejections: new Map() },
      outcomes: { outcomeOf: () => undefined },
      logs: { copy: () => undefined, isDraining: () => !existsSync(folder.file("log")), end },
      newWaitTimer: () => ({ check: (wait) => wait?.reason }),
      logPath: () => folder.file("log"),
      programs: () => [],
      // The pod reports its last state after the run has been stopped, and then disappears. Its output arrives last.
      onChange: () => {
        if (!jobs.runs.wasStopped(run.id)) return;
        stopped.resolve();
        namespace.objects = { Pod: [podIn(state)] };
        void setImmediate().then(async () => {
          namespace.objects = {};
          await setImmediate();
          writeFileSync(folder.file("log"), "late\n");
        });
      },
      until: poll,
    });
    jobs.apply(desiredWithRun(1, run));
    const running = jobs.runs.run(spec, run, new AbortController().signal);
    await stopped.promise;
    await jobs.whenStoppedRunsEnd("shop-2");
    assert.deepEqual(ended, []);
    await jobs.whenStoppedRunsEnd("shop-1");
    assert.deepEqual(ended, [name]);
    const result = await running;
    assert.deepEqual([result.outcome, result.lines], [outcome, ["late"]]);
  });
