/** Runs the applications of one seed through backups, restores and crashes, and then audits the books. */
import { type Client, connect } from "@holdfast/client";
import { seededRandom } from "@holdfast/testkit";

import { useVirtualGlobals } from "../../../../packages/server/src/hosts/standalone/testing/virtual-globals.ts";
import { VirtualServer } from "../../../../packages/server/src/hosts/standalone/testing/virtual-server.ts";
import type { Finding } from "../applications/application.ts";
import { Operator } from "../operator.ts";
import { deployFirstRelease } from "../release-pipeline.ts";
import { MINUTE, Scenario, SECOND, type SeedOptions, TRAFFIC_MS } from "../scenario.ts";
import type { Business, RestorableApplication } from "./application.ts";
import { billing } from "./billing.ts";
import { continuePausedInvocations, type AnswerPolicy, truthfulAnswers } from "./commit-questions.ts";
import { Customers } from "./customers.ts";
import { Ledger, type LostPeriod } from "./ledger.ts";
import { purchases } from "./purchases.ts";
import { refunds } from "./refunds.ts";

const RESTORE_WINDOW_MS = 24 * 60 * MINUTE;
const OPERATOR_INTERVAL_MS = 15 * SECOND;

interface World extends Business {
  readonly server: VirtualServer;
  readonly client: Client;
  readonly applications: readonly RestorableApplication[];
  readonly operator: Operator;
  readonly policy: AnswerPolicy;
  readonly answers: string[];
}

interface RestoreSeedResult {
  readonly findings: readonly Finding[];
  readonly answers: readonly string[];
}

/** `policy` replaces the truthful answers. */
export async function runRestoreSeed(
  options: SeedOptions,
  policy?: AnswerPolicy,
): Promise<RestoreSeedResult> {
  const { seed, without = [] } = options;
  using ledger = new Ledger();
  const server = new VirtualServer({
    partitions: seed % 5 === 0 && !without.includes("partitions") ? 3 : 1,
    random: seededRandom(seed),
    log: ({ invocationId, message }) => scenario.trace(`log of ${invocationId}: ${message}`),
    restoreWindowMs: without.includes("restore-window") ? 0 : RESTORE_WINDOW_MS,
    outboxUrl: ledger.url,
  });
  const scenario: Scenario = new Scenario(options, server.clock);
  using _ = useVirtualGlobals(server.clock, scenario.random("uuids"));
  const client = connect({ url: server.ingressUrl, adminUrl: server.adminUrl, fetch: server.fetch });
  const business = { scenario, ledger, customers: new Customers(scenario) };
  const applications = Object.entries({ purchases, billing, refunds })
    .filter(([name]) => scenario.has(name, 1))
    .map(([, create]) => create(business));
  const operator = new Operator(scenario, client.admin, applications);
  const answers: string[] = [];
  const world = {
    ...business,
    server,
    client,
    applications,
    operator,
    answers,
    policy: policy ?? truthfulAnswers(ledger, applications),
  };
  try {
    await server.run(() => runWorld(world), 60 * MINUTE);
    return { findings: applications.flatMap((application) => [...application.audit()]), answers };
  } catch (error) {
    scenario.trace(error instanceof Error ? String(error.stack) : String(error));
    return { findings: [{ subject: "the run", problem: String(error) }], answers };
  }
}

async function runWorld(world: World): Promise<void> {
  const { scenario, server, client, applications } = world;
  await deployFirstRelease(world);
  const crash = async (name: string): Promise<void> => {
    await server.crash({ includesHandlers: scenario.has(`${name}.handlers`) });
    scenario.trace(name);
  };
  const [lost] = await Promise.all([
    backUpAndRestore(world),
    ...applications.map((application) => application.traffic(client)),
    scenario.has("crashes") && scenario.spread(scenario.subjects("crash", 3), crash),
    scenario.sleep(TRAFFIC_MS),
  ]);
  do await operateFor(world, MINUTE);
  while (await hasWorkInFlight(client));
  for (const period of lost) world.ledger.reverseAbandonedRepetitions(scenario, period);
}

async function hasWorkInFlight({ admin }: Client): Promise<boolean> {
  for await (const { status } of admin.invocations.each({})) if (status !== "completed") return true;
  return false;
}

/** Each restore takes any earlier backup, even one from a period that another restore has discarded. Returns what the data has lost. */
async function backUpAndRestore(world: World): Promise<readonly LostPeriod[]> {
  const { scenario, server, customers } = world;
  let lost: readonly LostPeriod[] = [];
  const backups: Array<{
    readonly at: number;
    readonly lost: typeof lost;
    readonly backup: ReturnType<VirtualServer["backUp"]>;
  }> = [];
  const repetitions: Array<Promise<void>> = [];
  const wait = (name: string, msMax: number): Promise<void> =>
    operateFor(world, scenario.between(name, 1, msMax));
  await wait("backups.start", 2 * MINUTE);
  for (const name of scenario.subjects("restore", scenario.pick("restores", [1, 2, 2, 3]))) {
    for (const backupName of scenario.subjects(`${name}.backup`, scenario.between(`${name}.backups`, 1, 3))) {
      backups.push({ at: scenario.now, lost, backup: server.backUp() });
      scenario.trace(`backup ${backups.length}`);
      await wait(`${backupName}.age`, 45 * SECOND);
    }
    const index = scenario.has(`${name}.older-backup`)
      ? scenario.between(`${name}.choice`, 0, backups.length)
      : -1;
    const chosen = backups.at(index);
    if (chosen === undefined) continue;
    scenario.trace("the data is lost");
    await server.restore(chosen.backup, scenario.between(`${name}.downtime`, 5 * SECOND, 30 * SECOND));
    lost = [
      ...chosen.lost,
      { from: scenario.startedAt + chosen.at, until: scenario.startedAt + scenario.now },
    ];
    scenario.trace(`backup ${backups.indexOf(chosen) + 1} is restored`);
    repetitions.push(customers.repeatRequestsSince(chosen.at));
    await wait(`${name}.recovery`, 30 * SECOND);
  }
  await Promise.all(repetitions);
  return lost;
}

/** The operator who restores also repairs failures and answers questions, so no command spans a restore. */
async function operateFor({ scenario, client, operator, policy, answers }: World, ms: number): Promise<void> {
  const until = scenario.now + ms;
  while (until - scenario.now > OPERATOR_INTERVAL_MS) {
    await scenario.sleep(OPERATOR_INTERVAL_MS);
    await operator.repair({ service: "refunds" });
    answers.push(...(await continuePausedInvocations(scenario, client.admin, operator, policy)));
  }
  await scenario.sleep(until - scenario.now);
}
