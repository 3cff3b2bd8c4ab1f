/**
 * Sets a low file descriptor limit and opens more idle connections than the limit allows. The server must stay up and
 * reserve the descriptors that its log needs. It must serve operators throughout, and all clients afterward.
 */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { setTimeout as wait } from "node:timers/promises";

import { EngineProcess } from "@holdfast/testkit";

import { byLength, vacuous, type Experiment, type Finding, type RunContext } from "../experiment.ts";
import { healthOf } from "../workload/health.ts";
import { Testbed } from "../workload/testbed.ts";

/** Leaves the ingress enough descriptors for the verifier's 16 concurrent requests. */
const DESCRIPTORS = 128;
const IDLE_CONNECTIONS = 200;
const SETTINGS = { "log.segmentBytes": 131_072, "checkpoint.interval": 200 };
const STARVED_MS = 1_500;

export const scarceDescriptors: Experiment = {
  name: "descriptors",
  tries: `Sets ulimit -n ${DESCRIPTORS} and opens ${IDLE_CONNECTIONS} idle connections under load`,
  minutes: 0.5,
  needs: ["linux"],
  run,
};

async function run(scope: RunContext): Promise<Finding> {
  const rounds = byLength(scope, { short: 1, long: 5 });
  await using testbed = await Testbed.begin({ directory: scope.directory, random: scope.random });
  const { verifier } = testbed;
  const wrapper = ["sh", "-c", `ulimit -n ${DESCRIPTORS}; exec "$@"`, "sh"];
  const options = { data: testbed.data, settings: SETTINGS, wrapper };
  const engine = await EngineProcess.start(options);
  let cutOff = 0;
  let crowded = 0;
  const stuck = (text: string): void => verifier.report({ kind: "stuck", text });
  try {
    await testbed.register(engine);
    for (let round = 0; round < rounds; round++) {
      const load = testbed.load(engine);
      await load.waitInFlight(300);
      const idle = await openIdle(engine.ingressUrl);
      if ((await healthOf(engine.adminUrl)) === "silent")
        stuck("idle ingress connections made the admin API unreachable");
      await wait(STARVED_MS);
      const cut = idle.filter(({ destroyed }) => destroyed).length;
      cutOff += cut;
      if (cut > 0) crowded += 1;
      for (const socket of idle) socket.destroy();
      await load.stop(5_000);
      if (engine.exit !== undefined) {
        stuck(`idle connections caused the server to exit with code ${engine.exit.code}: ${engine.output}`);
        break;
      }
      if ((await healthOf(engine.adminUrl)) !== "ok")
        stuck("/health did not report ok after the file descriptors were released");
      await verifier.settle(engine.ingressUrl);
    }
  } finally {
    await engine.kill();
  }
  return {
    rounds,
    faults: crowded,
    verified: verifier.verified,
    violations: verifier.violations,
    notes: [`${cutOff} × idle connections were rejected`],
    vacuous: vacuous(
      [crowded === rounds, `no connection was rejected in ${rounds - crowded} of ${rounds} rounds`],
      [verifier.verified > rounds * 10, `only ${verifier.verified} acknowledgements`],
    ),
  };
}

async function openIdle(url: string): Promise<readonly Socket[]> {
  const { hostname, port } = new URL(url);
  const sockets = Array.from({ length: IDLE_CONNECTIONS }, () => connect(Number(port), hostname));
  for (const socket of sockets) socket.on("error", () => socket.destroy()); // The server closed this idle connection.
  await Promise.all(sockets.map((socket) => once(socket, "connect").catch(() => undefined)));
  return sockets;
}
