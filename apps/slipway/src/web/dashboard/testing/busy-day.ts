/**
 * A demo Slipway with four projects, a day of history and light live traffic. The storefront runs in two regions with a
 * worker, a preview and a custom domain. Today it had a failed build, a bad release and a rollback.
 *
 *   node apps/slipway/src/web/dashboard/testing/busy-day.ts    prints the dashboard's address, and runs until it is interrupted
 */
import { get } from "node:http";

import { TemporaryDirectory } from "@holdfast/testkit";

import { readSlipwayProcessInfo } from "../../../platform/data-lock.ts";
import { apiUrl, TestData } from "../../../testing/slipway-process.ts";
import { SlipwayClient } from "../../api/client.ts";
import { backdate, writeTraffic } from "./busy-day/backdate.ts";
import { PROJECTS, Team } from "./busy-day/projects.ts";

const TICK_MS = 200;
const SLOW_BUILD_MS = 60_000;

/** Starts the scenario. Disposing of `opened` stops everything. The dashboard must have been built. */
export async function busyDay(opened: AsyncDisposableStack) {
  const sources = opened.use(new TemporaryDirectory()).path;
  const data = opened.use(new TestData());
  const first = await serve(data);
  await new Team(sources, first.url, first.client).deployAll();
  const projects = await first.client.projects();
  // The applications keep running while Slipway's history is rewritten.
  await first.slipway.terminate();
  backdate(data.directory);
  writeTraffic(data.directory, projects);
  const { url, client, edgePort } = await serve(data);
  const traffic = setInterval(() => sendRequests(edgePort), TICK_MS);
  opened.defer(() => clearInterval(traffic));
  const team = new Team(sources, url, client);
  return {
    /** The address of the dashboard and the API. */
    url,
    client,
    edgePort,
    /** Starts a deployment of "docs" whose build prints lines for `buildMs`. Resolves with the deployment's ID. */
    startSlowBuild: (buildMs = SLOW_BUILD_MS): Promise<string> =>
      // The random fraction changes the source, so that Slipway does not reuse an earlier build.
      team.deploy("docs", { buildMs: buildMs + Math.random() }),
  };
}

async function serve(data: TestData) {
  const slipway = data.start("serve", "--keep-apps");
  const [, edgePort] = await slipway.says(/traffic on port (\d+)/);
  const isListening = (): boolean => {
    const info = readSlipwayProcessInfo(data.directory);
    return info?.pid === slipway.pid && info.control !== undefined;
  };
  await slipway.until(isListening);
  const url = apiUrl(data);
  return { slipway, url, client: new SlipwayClient({ url }), edgePort: Number(edgePort) };
}

function sendRequests(edgePort: number): void {
  for (const [name, { rate, routes }] of Object.entries(PROJECTS)) {
    if (Math.random() >= (rate * TICK_MS) / 1_000) continue;
    let left = Math.random() * routes.reduce((sum, { weight }) => sum + weight, 0);
    const route = routes.find(({ weight }) => (left -= weight) <= 0);
    // The edge proxy picks an instance by the client's address.
    const headers = {
      host: `${name}.localhost`,
      "x-forwarded-for": `192.0.2.${Math.ceil(Math.random() * 254)}`,
    };
    const request = get({ host: "127.0.0.1", port: edgePort, path: route?.path, headers }, (response) =>
      response.resume(),
    );
    request.on("error", () => undefined); // Requests fail while the scenario is being stopped.
  }
}

if (import.meta.main) {
  await using opened = new AsyncDisposableStack();
  const interrupted = new Promise((end) => process.once("SIGINT", end).once("SIGTERM", end));
  console.log("Deploying four projects…");
  const { url, startSlowBuild } = await busyDay(opened);
  process.on(
    "SIGUSR2",
    () => void startSlowBuild().then((id) => console.log(`Building ${id}`), console.error),
  );
  console.log(
    `The dashboard is at ${url}\nexport SLIPWAY_URL=${url}\nTo start a slow build: kill -USR2 ${process.pid}`,
  );
  await interrupted;
}
