import assert from "node:assert/strict";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { addAbortSignal, PassThrough, Readable } from "node:stream";
import { it } from "node:test";
import { setImmediate } from "node:timers/promises";

import { temporaryDirectory, until } from "@holdfast/testkit";

import { SLIPWAY_LOG_PREFIX } from "../../processes/rotating-log.ts";
import { readAppLog } from "../local/log-reader.ts";
import { ApiError } from "./cluster-api.ts";
import { LAST_LINES_MS, PodLogCollector } from "./pod-logs.ts";
import { CONTAINER, K8S_LABELS } from "./resource-kinds.ts";

const JOB_METADATA = { name: "job", uid: "1", labels: { [K8S_LABELS.program]: "job" } };
const namespaceWith = (pods, api) => ({ api, get: () => pods[0], listPods: () => pods, pathOf: () => "" });

it("a pod's lines keep the times that the node recorded", async (t) => {
  const path = join(temporaryDirectory(t), "fra.log");
  const status = { containerStatuses: [{ name: CONTAINER, restartCount: 0, state: { running: {} } }] };
  const pod = { metadata: { name: "web", uid: "1" }, status };
  const output = "2026-01-02T03:04:05.678901234Z one\n2026-01-02T03:04:06.000000000Z two\n";
  const api = { stream: () => Promise.resolve(Readable.from([Buffer.from(output)])) };
  const logs = new PodLogCollector(namespaceWith([pod], api), {});
  t.after(() => logs.close());
  logs.copy(pod, path);
  await until(() => readAppLog(path, 10).lines.length === 2);
  assert.deepEqual(
    readAppLog(path, 10).lines.map(({ at, text }) => [at, text]),
    [
      [Date.UTC(2026, 0, 2, 3, 4, 5, 678), "one"],
      [Date.UTC(2026, 0, 2, 3, 4, 6), "two"],
    ],
  );
});

it("a new leader copies exactly the lines after the archived position, and reports an exit once", async (t) => {
  const lines = ["one", "two", "three"].map(
    (text, index) => `2026-01-02T03:04:05.00000000${index}Z ${text}\n`,
  );
  const positions = new Map();
  const archive = {
    position: async (_, writer) => positions.get(writer),
    setPosition: (_, writer, position) => positions.set(writer, position),
  };
  const runLeader = async (state, count) => {
    const path = join(temporaryDirectory(t), "fra.log");
    const status = { containerStatuses: [{ name: CONTAINER, restartCount: 0, state }] };
    const pod = { metadata: JOB_METADATA, status };
    const api = { stream: async () => Readable.from([Buffer.from(lines.slice(0, count).join(""))]) };
    // The first line was copied before the installation moved to replicas.
    const imported = { 1: lines[0].split(" ")[0] };
    const logs = new PodLogCollector(namespaceWith([pod], api), imported, archive);
    t.after(() => logs.close());
    assert.equal(logs.isDraining("job"), !state.running, "an exited pod counts before its copy starts");
    logs.copy(pod, path);
    await until(() => (state.running ? positions.size > 0 : !logs.isDraining("job")));
    assert.deepEqual(logs.memory, imported);
    logs.close();
    return readAppLog(path, 10)
      .lines.map(({ text }) => text)
      .join();
  };
  assert.equal(await runLeader({ running: {} }, 2), "two");
  assert.match(await runLeader({ terminated: { exitCode: 0 } }, 3), /^three,[^,]*job: /);
  assert.equal(await runLeader({ terminated: { exitCode: 0 } }, 3), "");
});

const brokenStream = () => new PassThrough().on("error", () => undefined).destroy(new Error("idle"));
const textsIn = (path) => readAppLog(path, 10).lines.map(({ text }) => text);
const INCOMPLETE = `${SLIPWAY_LOG_PREFIX}job: the end of its output did not arrive, so lines may be missing`;

function startStreamingPod(t) {
  const path = join(temporaryDirectory(t), "fra.log");
  const status = { containerStatuses: [{ name: CONTAINER, restartCount: 0, state: { running: {} } }] };
  const pods = [{ metadata: JOB_METADATA, status }];
  const stream = new PassThrough().on("error", () => undefined);
  const api = { stream: async (_, { signal }) => addAbortSignal(signal, stream) };
  const logs = new PodLogCollector(namespaceWith(pods, api), {});
  t.after(() => logs.close());
  logs.copy(pods[0], path);
  assert.equal(logs.isDraining("job"), false);
  return { path, pods, stream, logs };
}

/** Removes a running pod while its log stream is open. */
function removeStreamingPod(t) {
  const { path, pods, stream, logs } = startStreamingPod(t);
  pods.pop();
  logs.keep(pods);
  assert.deepEqual([logs.isDraining("job"), logs.isDraining("other")], [true, false]);
  return { path, stream, logs };
}

it("copies the lines that arrive after their pod has been removed", async (t) => {
  const { path, stream, logs } = removeStreamingPod(t);
  stream.end("2026-01-02T03:04:05.000000000Z stopping\n2026-01-02T03:04:06.000000000Z stopped");
  await until(() => !logs.isDraining("job"));
  assert.deepEqual(textsIn(path), ["stopping", "stopped"]);
});

it("closes the stream of a removed pod if it does not end", (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { path, stream, logs } = removeStreamingPod(t);
  t.mock.timers.tick(LAST_LINES_MS);
  assert.deepEqual([stream.destroyed, logs.isDraining("job"), textsIn(path)], [true, false, [INCOMPLETE]]);
});

it("copies nothing after the end of a program, and remembers its position while the pod exists", async (t) => {
  const { path, stream, logs } = startStreamingPod(t);
  const time = "2026-01-02T03:04:05.000000000Z";
  logs.end("other");
  stream.write(`${time} early\n`);
  await until(() => textsIn(path).length > 0);
  stream.write("2026-01-02T03:04:06.000000000Z late\n");
  logs.end("job");
  await setImmediate();
  assert.deepEqual(
    [stream.destroyed, textsIn(path), logs.memory],
    [true, ["early", INCOMPLETE], { 1: time }],
  );
  logs.keep([]);
  assert.deepEqual(logs.memory, {});
});

it("notes that lines may be missing if the stream of a removed pod breaks", async (t) => {
  const { path, stream, logs } = removeStreamingPod(t);
  stream.destroy(new Error("connection reset"));
  await until(() => !logs.isDraining("job"));
  assert.deepEqual(textsIn(path), [INCOMPLETE]);
});

for (const [code, streams, expected] of [
  [500, [], [INCOMPLETE]],
  [500, [[]], [INCOMPLETE]],
  [404, [[]], []],
  [404, [brokenStream(), []], []],
  [400, [], []],
] as const)
  it(`notes only a possible loss if a pod is removed after ${streams.length} streams and status ${code}`, async (t) => {
    const path = join(temporaryDirectory(t), "fra.log");
    const status = { containerStatuses: [{ name: CONTAINER, restartCount: 0, state: { running: {} } }] };
    const [pod, failed] = [{ metadata: JOB_METADATA, status }, Promise.withResolvers()];
    const stream = async () => {
      if (streams.length > 0) return Readable.from(streams.shift());
      failed.resolve();
      throw new ApiError(code, "no log");
    };
    const logs = new PodLogCollector(namespaceWith([pod], { stream }), {});
    t.after(() => logs.close());
    logs.copy(pod, path);
    await failed.promise;
    await setImmediate();
    logs.keep([]);
    assert.deepEqual([logs.isDraining("job"), textsIn(path)], [false, expected]);
  });

it("notes that lines may be missing if a program ends before the output of its exited pod was read", (t) => {
  const path = join(temporaryDirectory(t), "fra.log");
  const state = { terminated: { exitCode: 0 } };
  const pod = {
    metadata: JOB_METADATA,
    status: { containerStatuses: [{ name: CONTAINER, restartCount: 0, state }] },
  };
  const logs = new PodLogCollector(
    namespaceWith([pod]),
    {},
    { position: () => new Promise(() => undefined) },
  );
  logs.copy(pod, path);
  logs.end("job");
  assert.deepEqual(textsIn(path), [INCOMPLETE]);
});

for (const [name, respond, requests] of [
  [
    "reopens the stream of a quiet pod promptly, however often it has timed out",
    async () => brokenStream(),
    10,
  ],
  ["pauses longer after each failed log request", () => Promise.reject(new ApiError(500, "no log")), 5],
])
  it(name, async (t) => {
    t.mock.timers.enable({ apis: ["setTimeout"] });
    syncBuiltinESMExports();
    t.after(() => (t.mock.timers.reset(), syncBuiltinESMExports()));
    const status = { containerStatuses: [{ name: CONTAINER, restartCount: 0, state: { running: {} } }] };
    const [pod, stream] = [{ metadata: JOB_METADATA, status }, t.mock.fn(respond)];
    const logs = new PodLogCollector(namespaceWith([pod], { stream }), {});
    t.after(() => logs.close());
    logs.copy(pod, join(temporaryDirectory(t), "fra.log"));
    for (let second = 0; second < 9; second++) {
      await setImmediate();
      t.mock.timers.tick(1_000);
    }
    await setImmediate();
    assert.equal(stream.mock.callCount(), requests);
  });

it("does not wait for a removed pod that has no open stream", (t) => {
  const pods = [{ metadata: JOB_METADATA }];
  const logs = new PodLogCollector(namespaceWith(pods), {});
  t.after(() => logs.close());
  logs.copy(pods[0], join(temporaryDirectory(t), "fra.log"));
  pods.pop();
  logs.keep(pods);
  assert.equal(logs.isDraining("job"), false);
});
