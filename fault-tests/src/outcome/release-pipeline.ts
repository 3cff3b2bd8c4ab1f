/** Deploys and rolls back as the guides to versioning and renaming describe. It deploys only what `check --strict` accepts. */
import assert from "node:assert/strict";

import { processCliEnvironment, runHoldfastCli } from "@holdfast/cli";
import type { Client } from "@holdfast/client";

import type { VirtualServer } from "../../../packages/server/src/hosts/standalone/testing/virtual-server.ts";
import type { Release } from "./applications/application.ts";
import type { ChangingApplication } from "./applications/changes/change.ts";
import type { Operator } from "./operator.ts";
import { type Scenario, SECOND, TRAFFIC_MS } from "./scenario.ts";

/** The time during which both versions respond at one address. */
const ROLLOUT_MS = 40 * SECOND;

interface World {
  readonly scenario: Scenario;
  readonly server: VirtualServer;
  readonly client: Client;
  readonly applications: readonly ChangingApplication[];
  readonly operator: Operator;
}

type Method = "rejected" | "rolling update" | "new address";
export type ReleaseResult = Method | `${Method} and rollback`;

// The CLI loads a command on first use. The virtual clock would advance meanwhile, so load it now.
await runCli(["check", "--help"]);

export async function deployFirstRelease(world: World): Promise<string> {
  const url = serve(world, "v1");
  await register(world, "v1", url);
  return url;
}

export async function releaseAndRollBack(world: World, firstUrl: string): Promise<ReleaseResult> {
  const { scenario, client, applications, operator } = world;
  await scenario.sleepUpTo("release.start", TRAFFIC_MS / 2);
  const method = await deploy(world, "v2", firstUrl);
  if (method === "rejected") return method;
  await retireDeletedServices(world);
  await scenario.sleepUpTo("rollback.start", TRAFFIC_MS / 3);
  if (!scenario.has("rollback", 0.7)) {
    await operator.removeDrainedDeployments();
    return method;
  }
  if (method === "rolling update")
    return (await deploy(world, "v1-restored", firstUrl)) === "rejected" ? method : `${method} and rollback`;

  // All services of the deployment are rolled back together.
  const service = applications[0]?.providers[0]?.service ?? "";
  await client.admin.services.rollBack(service, {
    to: "v1",
    reason: "The release is suspect",
    breaking: true,
  });
  await announce(world, "v1");
  await operator.repair();
  return `${method} and rollback`;
}

/** Finishes a release that removes a handler. Its pinned callers have paused, and only the current code can continue them. */
export async function moveStrandedCallers({ scenario, client, applications }: World): Promise<void> {
  const { invocations } = client.admin;
  for (const { callerService: service } of applications) {
    if (service === undefined) continue;
    for await (const { id } of invocations.each({ service, status: ["paused"] })) {
      scenario.trace(`${id} is moved to the current release`);
      await invocations.move(id);
    }
  }
}

/** A repair does not use a deployment that was rolled back. If only v2 can continue some work, the team releases it again. */
export async function rollForward(world: World): Promise<void> {
  const { deployments } = world.client.admin;
  const { id } = (await deployments.list()).find(({ release }) => release === "v2") ?? assert.fail();
  await deployments.activate(id, { breaking: true });
  await announce(world, "v2");
}

async function deploy(world: World, release: Release, currentUrl: string): Promise<Method> {
  const { scenario, server, applications } = world;
  const url = serve(world, release);
  const removals = applications.flatMap((application) => application.intendedRemovals?.(release) ?? []);
  const accepted = removals.map((name) => `--accept=${name}`);
  const changesSteps = applications.some((application) => application.changesSteps === true);
  const options = ["--strict", ...accepted, ...(changesSteps ? ["--keep-in-flight"] : [])];
  const { code, output } = await runCli(["check", url, ...options], server);
  scenario.trace(`check of ${release} exits with ${code}`, output);
  if (code !== 0) return "rejected";
  // The work of a removed handler needs the earlier deployment, so that code must not be replaced.
  if (changesSteps || !scenario.has("rolling-update") || (await removesHandlers(world, url))) {
    await register(world, release, url);
    return "new address";
  }
  scenario.trace(`the rollout of ${release} starts`);
  await server.rollOut(currentUrl, url, scenario.sleep(ROLLOUT_MS));
  await register(world, release, currentUrl);
  return "rolling update";
}

async function retireDeletedServices({ scenario, client, applications }: World): Promise<void> {
  for (const application of applications) {
    if (application.deletedService === undefined) continue;
    await client.admin.services.retire(application.deletedService);
    scenario.trace(`${application.deletedService} is retired`);
    application.onRetirement?.();
  }
}

async function removesHandlers({ client: { admin } }: World, url: string): Promise<boolean> {
  const { changes } = await admin.deployments.register({ url, dryRun: true, breaking: true });
  return (await admin.services.list()).some(
    ({ name }) => changes.find(({ service }) => service === name)?.handlersRemoved.length !== 0,
  );
}

function serve({ server, applications }: World, release: Release): string {
  return server.serve(
    release,
    applications.flatMap((application) => application.definitions(release)),
  );
}

async function register(world: World, release: Release, url: string): Promise<void> {
  // The check alone decides what is deployed, so the registration permits everything.
  await world.client.admin.deployments.register({ url, force: true, breaking: true, checkCalls: true });
  await announce(world, release);
}

async function announce({ scenario, client, applications }: World, release: Release): Promise<void> {
  scenario.trace(`${release} is current`);
  for (const application of applications) application.onRelease?.(release);
  // This request waits for the automatic moves, and for the checks of delayed calls.
  await client.admin.deployments.unserved();
}

/** Returns the exit code and the standard output. */
async function runCli(
  args: readonly string[],
  server?: VirtualServer,
): Promise<{ code: number; output: string }> {
  let [output, errors] = ["", ""];
  const code = await runHoldfastCli(args, {
    ...processCliEnvironment(),
    variables: { HOLDFAST_ADMIN_URL: server?.adminUrl },
    ...(server && { fetch: server.fetch }),
    stdout: { write: (text: string) => (output += text) },
    stderr: { write: (text: string) => (errors += text) },
  });
  assert.notEqual(output, "", errors);
  return { code, output };
}
