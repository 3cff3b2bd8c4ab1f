// Canary releases with real processes and the real edge proxy. A slow machine only makes the steps last longer, because a
// step ends only when it has enough data. Measured latency decides nothing here: workflows/canary.slow.test.ts and
// model/canary-verdict.test.ts test those verdicts with supplied samples.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { Agent, get } from "node:http";
import { it } from "node:test";
import { promisify } from "node:util";

import { TemporaryDirectory, until } from "@holdfast/testkit";

import { apiUrl, startLive, TestData } from "../testing/slipway-process.ts";
import { SlipwayClient } from "../web/api/client.ts";

const WAIT_OPTIONS = { msMax: 600_000, pauseMs: 100 };
const LATENCY_MS = 100;
/** A canary that is short of CPU time really is slower, so this limit tolerates 100 seconds. */
const LATENCY_FACTOR = 1_000;
const CLIENTS = 80;
const STEPS = [
  { percent: 5, duration: "1s" },
  { percent: 50, duration: "1s" },
];

/** Returns a server that waits for the milliseconds in the path, and fails every `failsEvery`th of those requests. */
function server({ failsEvery = 200 } = {}): string {
  return `
    let count = 0;
    require("node:http").createServer((request, response) => {
      const ms = Number(request.url.slice(1)) || 0;
      if (ms > 0 && ++count % ${failsEvery} === ${failsEvery / 2}) response.statusCode = 500;
      setTimeout(() => response.end(process.env.DEPLOYMENT), ms);
    }).listen(process.env.PORT, process.env.HOST);`;
}

/** Clients that each send one request after another. They count the responses of each deployment. */
function startLoad(port: number, clients: number, ms: number) {
  const agent = new Agent({ keepAlive: true });
  const served = new Map<string, number>();
  const failures: string[] = [];
  let isStopped = false;
  const send = async () => {
    const response = await new Promise((resolve, reject) => {
      const headers = { host: "shop.localhost" };
      get({ host: "127.0.0.1", port, path: `/${ms}`, headers, agent }, resolve).on("error", reject);
    });
    const body = (await response.toArray()).join("");
    if (/^shop-\w+$/.test(body)) served.set(body, (served.get(body) ?? 0) + 1);
    else failures.push(`${response.statusCode} ${body}`);
  };
  const loops = Array.from({ length: clients }, async () => {
    while (!isStopped) await send().catch((error) => failures.push(String(error)));
  });
  const stop = async () => {
    isStopped = true;
    await Promise.all(loops);
    agent.destroy();
  };
  return { served: (id) => served.get(id) ?? 0, failures, [Symbol.asyncDispose]: stop };
}

async function open(data: TestData, { steps = STEPS, ...more } = {}) {
  const folder = new TemporaryDirectory();
  const settings = {
    name: "shop",
    start: "node server.cjs",
    balance: "request",
    canary: { steps, latencyFactor: LATENCY_FACTOR },
  };
  writeFileSync(folder.file("slipway.json"), JSON.stringify({ ...settings, ...more }));
  const write = (options?) => writeFileSync(folder.file("server.cjs"), server(options));
  write();
  const client = () => new SlipwayClient({ url: apiUrl(data) });
  const when = async (id, condition) => {
    let detail;
    await until(
      async () => condition((detail = await client().deployment(id))),
      () => JSON.stringify(detail),
      WAIT_OPTIONS,
    );
    return detail;
  };
  const ended = (id) => when(id, ({ endedAt }) => endedAt !== undefined);
  return { folder, write, client, when, ended, ...(await startLive(data, folder.path)) };
}

it("rolls back 10% failures during the first step", async () => {
  await using data = new TestData();
  const { folder, write, client, ended, port } = await open(data);
  const [live] = data.deployments();
  await using load = startLoad(port, CLIENTS, LATENCY_MS);

  write({ failsEvery: 10 });
  const git = (...args) =>
    promisify(execFile)("git", ["-c", "user.name=Test", "-c", "user.email=test@example.com", ...args], {
      cwd: folder.path,
    });
  await git("init", "--initial-branch=main");
  await git("add", ".");
  await git("commit", "--message=Fail");
  await assert.rejects(git("push", `${apiUrl(data)}/git/shop`, "main"), {
    code: 1,
    stderr: /The canary was rolled back[^]*canary +\d+ requests, [\d.]+% server errors/,
  });
  const { status, failure, canary } = await ended(data.deployments().at(-1));
  assert.deepEqual([status, failure?.code], ["failed", "canary_failed"]);
  assert.match(failure.message, /server errors/);
  assert.deepEqual(
    canary.steps.map((step) => step.status),
    ["ended", "pending"],
  );
  assert.equal((await client().deployment(live)).isLive, true);
  assert.deepEqual(load.failures, []);
});

it("counts no errors for restarts of Slipway, and rolls back a canary that cannot start without traffic", async () => {
  await using data = new TestData();
  const steps = [{ percent: 50, duration: "1h" }];
  const { folder, client, when, ended, port, ...first } = await open(data, { instances: 3, steps });
  let { slipway } = first;
  const marker = JSON.stringify(new TemporaryDirectory().file("broken"));
  const exit = `if (require("node:fs").existsSync(${marker})) process.exit(1);`;
  writeFileSync(folder.file("server.cjs"), `${exit} setInterval(() => { ${exit} }, 100); ${server()}`);
  const { id } = await client().deploy({ directory: folder.path });
  await when(id, ({ canary }) => canary?.state === "running");
  {
    await using load = startLoad(port, 10, 0);
    for (let restart = 0; restart < 2; restart++) {
      await slipway.kill();
      slipway = data.start();
      await slipway.says(/traffic on port/);
      const counted = ({ canary }) => canary.steps[0].evidence[0]?.canary ?? { requests: 0 };
      const served = load.served(id);
      await until(() => load.served(id) > served + 100, "requests to the canary", WAIT_OPTIONS);
      const { measuredMs } = (await client().deployment(id)).canary.steps[0];
      const detail = await when(
        id,
        ({ canary }) => canary.state !== "running" || canary.steps[0].measuredMs > measuredMs + 1_000,
      );
      assert.deepEqual([counted(detail).serverErrors, load.failures], [0, []]);
    }
  }
  writeFileSync(JSON.parse(marker), "");
  assert.match((await ended(id)).failure.message, /rolled back.*keep failing/);
});

it("completes a healthy release, whichever step Slipway is killed in", async (test) => {
  await using data = new TestData();
  const { folder, client, when, ended, port, ...first } = await open(data);
  let { slipway } = first;
  await using load = startLoad(port, CLIENTS, LATENCY_MS);
  for (const step of STEPS.keys()) {
    const { id } = await client().deploy({ directory: folder.path });
    const before = await when(id, ({ canary }) => canary?.steps[step]?.evidence.length > 0);
    await slipway.kill();
    const served = load.served(id);
    await until(() => load.served(id) > served + 10, "the canary to serve without Slipway", WAIT_OPTIONS);
    ({ slipway } = await startLive(data));
    const { isLive, canary } = await ended(id);
    assert.equal(canary.steps[step].startedAt, before.canary.steps[step].startedAt);
    assert.deepEqual([isLive, canary.state], [true, "passed"], JSON.stringify(canary));
    const [small, half] = canary.steps.map(({ evidence: [{ canary: own, live }] }) => ({
      requests: own.requests,
      share: own.requests / (own.requests + live.requests),
    }));
    assert.ok(small.share < 0.1 && Math.abs(half.share - 0.5) < 0.15, JSON.stringify([small, half]));
    assert.ok(small.requests + half.requests <= load.served(id), "a request was counted twice");
    test.diagnostic(`${id}: ${small.requests} and ${half.requests} requests`);
  }
  assert.deepEqual(load.failures, []);
});
