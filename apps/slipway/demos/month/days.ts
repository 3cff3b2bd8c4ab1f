/** One day of the month demo. It announces a scenario and then runs it. */

import assert from "node:assert/strict";

import { UNDER_WAY } from "../../src/model/deployment-status.ts";
import { signal } from "../stage.ts";
import { type Flaw, type Name, NAMES } from "./applications.ts";
import { backUpAndRestore } from "./backup-day.ts";
import type { Company } from "./company.ts";
import { digestOf } from "./crowd.ts";
import type { Entry } from "./diary.ts";
import { Site } from "./site.ts";
import type { Shipment, Way } from "./team.ts";

export type Day = (company: Company, tell: (sentence: string) => void) => Promise<void>;

const WAYS: Readonly<Record<Way, string>> = {
  push: "is pushed",
  "shallow push": "is pushed from a shallow clone",
  deploy: "is deployed from its directory",
};

const FLAWS: Readonly<Record<Flaw, string>> = {
  build: "whose build fails",
  migration: "whose migration fails",
  start: "that cannot start",
  "front page": "whose front page fails",
  "slow migration": "with a slow migration",
  "hanging migration": "whose migration hangs",
};

export const moveIn: Day = async (company, tell) => {
  tell(`Variables are set, and eight applications are deployed: ${NAMES.join(", ")}.`);
  await company.team.command("env", "set", "GREETING=hello", "--project", "api");
  await company.team.command("env", "set", "GREETING=preview", "--project", "ledger", "--previews");
  await all(Object.values(company.production), async (site) => {
    await company.team.ship(site, "push");
    await company.welcome(site);
  });
  await company.expectGreeting(company.production.api, "hello");
};

/** The days after the first. The seed determines their order. */
export const DAYS: readonly Day[] = [
  everybodyShips,
  everybodyShips,
  ships("api", "shallow push"),
  ships("gallery", "deploy"),
  ships("chat", "push"),
  ships("ledger", "push", "slow migration"),
  ships("board", "push", "build"),
  ships("ledger", "push", "migration"),
  ships("api", "deploy", "start"),
  ships("gallery", "push", "start"),
  ships("chat", "deploy", "front page"),
  rollsBack("handbook", "board"),
  rollsBack("ledger"),
  rollsBack("gallery", "orders"),
  rollsBackAndPromotes("api", "ticker", "chat"),
  rollsBackAndPromotes("gallery", "orders"),
  preview("ledger"),
  preview("board"),
  crashInDeployment("push", ["api", "chat", "ticker"], ["start", "visit", "switch"]),
  crashInDeployment("deploy", ["board"], ["build"]),
  crashInDeployment("push", ["ledger", "gallery"], ["long requests"]),
  crashInDeployment("deploy", ["ledger", "gallery", "orders"], ["end", "start", "visit"]),
  kills("ticker", "start", "The only instance of ticker is killed."),
  kills("orders", "worker", "The worker of orders is killed."),
  cancelMigration,
  runOneOff,
  backUpAndRestore,
  changeVariable,
  update,
];

async function everybodyShips(company: Company, tell: (sentence: string) => void): Promise<void> {
  tell("All eight applications deploy a new version concurrently.");
  await all(Object.values(company.production), (site) =>
    company.team.ship(site, company.oneOf("push", "deploy")),
  );
}

function ships(name: Name, way: Way, flaw?: Flaw): Day {
  return async ({ team, production }, tell) => {
    tell(`A version of ${name} ${flaw === undefined ? "" : `${FLAWS[flaw]} `}${WAYS[way]}.`);
    await team.ship(production[name], way, flaw);
  };
}

function rollsBack(...names: [Name, ...Name[]]): Day {
  return async (company, tell) => {
    const site = company.production[company.oneOf(...names)];
    tell(`${site.name} gets a new version and is rolled back.`);
    await company.team.ship(site, "push");
    await company.team.rollBack(site);
  };
}

function rollsBackAndPromotes(...names: [Name, ...Name[]]): Day {
  return async (company, tell) => {
    const site = company.production[company.oneOf(...names)];
    tell(`${site.name} is rolled back by mistake, and the newer version is promoted again.`);
    if (site.way.length === 1) await company.team.ship(site, "push");
    await company.team.promote(site, await company.team.rollBack(site));
  };
}

function preview(name: Name): Day {
  return async (company, tell) => {
    const { stage, team } = company;
    const site = new Site(name, "idea");
    tell(
      `A branch of ${name} gets a preview, receives traffic, a bad commit and a good commit, and is deleted.`,
    );
    await team.ship(site, "push");
    await company.welcome(site);
    if (name === "ledger") await company.expectGreeting(site, "preview");
    await team.ship(site, "push", site.keepsFiles ? "migration" : "build");
    await team.ship(site, "push");
    await company.close(site);
    await team.deleteBranch(site);
    const { status } = await stage.ask(new URL(site.url).hostname.replace(/\.localhost$/, ""));
    assert.equal(status, 404, `${site.title} was reported as removed, but its URL returns ${status}.`);
  };
}

/** Kills Slipway once the step has started. If the step is short, the kill may come just after it finishes. */
function crashInDeployment(way: Way, names: [Name, ...Name[]], steps: [string, ...string[]]): Day {
  return async (company, tell) => {
    const { team } = company;
    const [site, step] = [company.production[company.oneOf(...names)], company.oneOf(...steps)];
    tell(`${site.name} ${WAYS[way]}, and Slipway is killed at the step "${step}".`);
    const { shipment, deployment } = await shipUntil(company, site, { way, step });
    await company.restart("kill");
    // The CLI waits for Slipway to restart. Git cannot.
    await (way === "deploy" ? team.hear(shipment) : team.askAfter(shipment, deployment));
  };
}

async function cancelMigration(company: Company, tell: (sentence: string) => void): Promise<void> {
  tell("A migration of ledger hangs, and its deployment is cancelled.");
  const how = { way: "deploy", flaw: "hanging migration", step: "release" } as const;
  const { shipment, deployment } = await shipUntil(company, company.production.ledger, how);
  await company.team.cancel(shipment, deployment);
}

/** Starts a deployment. Returns when the step has started, or when the deployment has finished without reaching it. */
async function shipUntil(
  { stage, team }: Company,
  site: Site,
  { way, flaw, step }: { readonly way: Way; readonly flaw?: Flaw; readonly step: string },
): Promise<{ readonly shipment: Shipment; readonly deployment: string }> {
  const newest = async (): Promise<string | undefined> => (await stage.environment(site.name)).latest?.id;
  const before = await newest();
  const shipment = await team.begin(site, way, flaw);
  const deployment = await stage.until(`A deployment of ${site.name} has started.`, async () => {
    const id = await newest();
    return id !== before && id;
  });
  await stage.until(`The step "${step}" has started.`, async () => {
    const { status, steps } = await stage.client.deployment(deployment);
    return steps.some(({ name }) => name === step) || !UNDER_WAY.includes(status);
  });
  return { shipment, deployment };
}

/** Kills a web process or a worker. */
function kills(name: Name, what: Entry["what"], sentence: string): Day {
  return async (company, tell) => {
    const site = company.production[name];
    const newest = (): number | undefined => company.processOf(site, what);
    tell(sentence);
    site.isDisturbed = true;
    const pid = newest();
    assert(pid !== undefined && signal(pid, "SIGKILL"), `No process of ${name} was found to kill.`);
    await company.stage.until("The process has been restarted.", () => ![pid, undefined].includes(newest()));
  };
}

async function changeVariable(company: Company, tell: (sentence: string) => void): Promise<void> {
  const site = company.production.api;
  tell("A variable of api is changed, and api is redeployed.");
  await company.team.command("env", "set", "GREETING=welcome", "--project", site.name);
  await company.expectGreeting(site, "hello");
  await company.team.redeploy(site);
  await company.expectGreeting(site, "welcome");
}

async function runOneOff({ team, production }: Company, tell: (sentence: string) => void): Promise<void> {
  const { name, live, items } = production.ledger;
  tell("A one-off command adds a row to ledger.");
  const { text } = await team.command("run", name, "--", "node", "seed.mjs", "by hand");
  assert(
    text.includes(`version ${live?.version}\n`),
    `Expected the command to run in the live version:\n${text}`,
  );
  items.push(digestOf(Buffer.from("by hand")));
}

async function update(company: Company, tell: (sentence: string) => void): Promise<void> {
  tell("Slipway is shut down gracefully and restarted, as in an upgrade.");
  await company.restart("stop");
}

/** Waits for the work on all sites to settle before throwing, so that no command outlives the demo. */
async function all(sites: readonly Site[], work: (site: Site) => Promise<void>): Promise<void> {
  const works = sites.map(work);
  await Promise.allSettled(works);
  await Promise.all(works);
}
