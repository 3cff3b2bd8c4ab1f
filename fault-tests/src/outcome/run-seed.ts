/** Runs the applications of one seed through outages, crashes, a release and repairs, and then audits the books. */
import assert from "node:assert/strict";
import { setImmediate as nextTick } from "node:timers/promises";

import { type Client, connect } from "@holdfast/client";
import { seededRandom } from "@holdfast/testkit";

import { VirtualServer } from "../../../packages/server/src/hosts/standalone/testing/virtual-server.ts";
import { type Application, type Finding, hasLimitedUndoRetries } from "./applications/application.ts";
import { APPLICATIONS, CHANGES } from "./applications/index.ts";
import { Operator } from "./operator.ts";
import type { Provider } from "./provider.ts";
import {
  deployFirstRelease,
  moveStrandedCallers,
  releaseAndRollBack,
  type ReleaseResult,
  rollForward,
} from "./release-pipeline.ts";
import { MINUTE, Scenario, SECOND, type SeedOptions, TRAFFIC_MS } from "./scenario.ts";

/** Without an outage, all work ends within this time. */
const DRAIN_MS = 3 * MINUTE;
/** A purchase can fail four times, and each of its restarts can pause with a question. */
const FINAL_REPAIRS_MAX = 10;

interface World {
  readonly scenario: Scenario;
  readonly server: VirtualServer;
  readonly client: Client;
  readonly applications: readonly Application[];
  readonly providers: readonly Provider[];
  readonly operator: Operator;
}

interface SeedResult {
  /** What is wrong with the books. An error of the server or of a request is also a finding. */
  readonly findings: readonly Finding[];
  readonly release?: ReleaseResult | undefined;
  readonly questions?: readonly string[];
}

/** Consecutive seeds have consecutive changes, so that a small sample includes all of them. */
export function changeOf(seed: number): (typeof CHANGES)[number] {
  return CHANGES[seed % CHANGES.length] ?? assert.fail();
}

export async function runSeed(options: SeedOptions): Promise<SeedResult> {
  const { seed, without = [] } = options;
  const server = new VirtualServer({
    partitions: seed % 5 === 0 && !without.includes("partitions") ? 3 : 1,
    random: seededRandom(seed),
    log: ({ invocationId, message }) => scenario.trace(`log of ${invocationId}: ${message}`),
  });
  const scenario: Scenario = new Scenario(options, server.clock);
  const client = connect({ url: server.ingressUrl, adminUrl: server.adminUrl, fetch: server.fetch });
  // Every seed has one application for certain. Orders combine the most features, so they are selected most often.
  const main = scenario.pick("application", ["orders", "orders", "orders", ...Object.keys(APPLICATIONS)]);
  const applications = Object.entries(APPLICATIONS)
    .filter(([name]) => scenario.has(name, name === main ? 1 : 0.3))
    .map(([, create]) => create(scenario));
  if (scenario.has("release", 0.8)) {
    const { kind, name, create } = changeOf(seed);
    scenario.trace(`the change in v2 is ${kind}/${name}`);
    applications.unshift(create(scenario));
  }
  if (applications.length === 0) return { findings: [], questions: [] };
  const providers = applications.flatMap((application) => application.providers);
  const operator = new Operator(scenario, client.admin, applications);
  try {
    return await server.run(
      () => runWorld({ scenario, server, client, applications, providers, operator }),
      60 * MINUTE,
    );
  } catch (error) {
    scenario.trace(error instanceof Error ? String(error.stack) : String(error));
    return { findings: [{ subject: "the run", problem: String(error) }] };
  }
}

async function runWorld(world: World): Promise<SeedResult> {
  const { scenario, client, applications, operator } = world;
  const url = await deployFirstRelease(world);
  const [release] = await Promise.all([
    scenario.has("release") ? releaseAndRollBack(world, url) : undefined,
    ...applications.map((application) => application.traffic(client)),
    runOutages(world),
    scenario.has("crashes") && scenario.spread(scenario.subjects("crash", 3), (name) => crash(world, name)),
    scenario.sleep(TRAFFIC_MS),
  ]);
  await scenario.sleep(DRAIN_MS);
  await moveStrandedCallers(world);
  let isRolledBack = release === "new address and rollback";
  for (let repairs = 0; repairs < FINAL_REPAIRS_MAX; repairs++) {
    const hasContinued = await operator.repair();
    if (isRolledBack && operator.hasUnrepairedWork) {
      await rollForward(world);
      isRolledBack = false;
    } else if (!hasContinued) break;
    await scenario.sleep(DRAIN_MS);
  }

  return { findings: await audit(world), release, questions: [...operator.questions] };
}

async function audit({ scenario, applications, providers, operator }: World): Promise<readonly Finding[]> {
  const findings = applications.flatMap((application) => [...application.audit()]);
  if (findings.length === 0) return findings;
  const reported = await operator.reportedSubjects();
  return findings.flatMap((finding) => {
    const { subject, problem, excuse } = finding;
    const isUnrepairable =
      excuse === "blocked"
        ? providers.some(({ blocked }) => blocked.has(subject))
        : excuse === "failed-undo" && hasLimitedUndoRetries(scenario);
    if (!isUnrepairable) return [finding];
    return reported.has(subject) ? [] : [{ subject, problem: `${problem}, and the operator was not told` }];
  });
}

async function runOutages({ scenario, providers, operator }: World): Promise<void> {
  for (const name of scenario.subjects("outage", 2)) {
    await scenario.sleepUpTo(`${name}.start`, 30 * SECOND);
    const affected = providers.filter(({ step }) => scenario.has(`${name}.${step}`, 0.35));
    for (const provider of affected)
      provider.outage = scenario.has("varied-outages", 1)
        ? scenario.pick(`${name}.${provider.step}.kind`, [
            "unavailable",
            "unavailable",
            "rejecting",
            "lossy",
            "slow",
          ])
        : "unavailable";
    const outage = scenario.sleep(scenario.between(`${name}.duration`, 40 * SECOND, 2 * MINUTE)).then(() => {
      for (const provider of affected) provider.outage = undefined;
      return scenario.trace(`${name} has ended`);
    });
    if (scenario.has(`${name}.pause`, 0.3)) {
      await scenario.sleepUpTo(`${name}.detection`, 40 * SECOND);
      await operator.pauseDuring(new Set(affected.map(({ service }) => service)), outage);
    }
    await outage;
    await scenario.sleepUpTo(`${name}.repair`, 30 * SECOND);
    await operator.repair();
  }
}

/** Crashes just after a provider's next response, when its result may not be durable yet. */
async function crash({ scenario, server, providers }: World, name: string): Promise<void> {
  const response = new Promise<void>((resolve) => {
    for (const provider of providers) provider.onResponse = resolve;
  });
  await Promise.race([response, scenario.sleep(30 * SECOND)]);
  for (let ticks = scenario.between(`${name}.ticks`, 0, 4); ticks > 0; ticks--) await nextTick();

  await server.crash({ includesHandlers: scenario.has(`${name}.handlers`) });
  scenario.trace(name);
}
