/**
 * Creates `NAME.tar.gz`, the data directory of a released Slipway that was killed during two canary rollouts. Release 0.4 wrote
 * `canary-golden`, and release 0.6.0 wrote `canary-golden-0.6.0`.
 * In "shop", #2 is a canary. In "blog", the canary #2 has yielded to the canary #3. Both running rollouts are paused.
 *
 *     git worktree add ../old COMMIT && (cd ../old && npm ci)
 *     node apps/slipway/src/platform/upgrade/testing/make-canary-golden.ts ../old NAME
 */

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";

import { until } from "@holdfast/testkit";

import type { DeploymentDetail } from "../../../operations/views.ts";
import { SlipwayClient } from "../../../web/api/client.ts";
import { readSlipwayProcessInfo } from "../../data-lock.ts";

const STEPS = [
  { percent: 30, duration: "1s" },
  { percent: 50, duration: "1s" },
];

const [, , path, name] = process.argv;
if (path === undefined || name === undefined) throw new Error("Usage: make-canary-golden.ts CHECKOUT NAME");
const checkout = resolve(path);
const root = mkdtempSync(join(tmpdir(), "slipway-golden-"));
const data = join(root, "data");
const node = join(checkout, "node_modules/.bin/node");
const main = [join(checkout, "apps/slipway/src/main.ts"), "--data", data];
const slipway = spawn(node, [...main, "serve", "--edge-port", "0", "--control-port", "0"], {
  stdio: "inherit",
});
await until(() => readSlipwayProcessInfo(data)?.control !== undefined, "the API");
const client = new SlipwayClient({ url: readSlipwayProcessInfo(data)?.control ?? "" });

for (const project of ["shop", "blog"]) {
  await deploy(project, "one", ({ isLive }) => isLive);
  const first = await deploy(project, "two", isRunning);
  const last = project === "shop" ? first : await deploy(project, "three", isRunning);
  await client.canary(last, "pause");
  if (last !== first)
    await until(async () => (await client.deployment(first)).status === "building", "the yield");
}
slipway.kill("SIGKILL");
await once(slipway, "exit");
execFileSync(node, [...main, "end-apps"]);

const golden = fileURLToPath(new URL(`${name}.tar.gz`, import.meta.url));
const omitted = ["engine/lock.json", "run.json", "work", "store/incoming"].map(
  (each) => `--exclude=./${each}`,
);
execFileSync("tar", [
  "-czf",
  golden,
  ...omitted,
  "--hard-dereference",
  "--owner=0",
  "--group=0",
  "-C",
  data,
  ".",
]);
rmSync(root, { recursive: true, force: true });

function isRunning({ canary }: DeploymentDetail): boolean {
  return canary?.state === "running" || canary?.state === "waiting";
}

async function deploy(
  project: string,
  version: string,
  isDone: (detail: DeploymentDetail) => boolean,
): Promise<string> {
  const directory = join(root, project);
  mkdirSync(directory, { recursive: true });
  const canary = { steps: STEPS, minRequests: 20, latencyFactor: 1_000 };
  writeFileSync(join(directory, "slipway.json"), JSON.stringify({ start: "node server.cjs", canary }));
  writeFileSync(
    join(directory, "server.cjs"),
    `require("node:http").createServer((_, response) => response.end("${version}")).listen(process.env.PORT, process.env.HOST);`,
  );
  const { id } = await client.deploy({ directory, project });
  await until(async () => isDone(await client.deployment(id)), id);
  return id;
}
