/** Sends `kill -9` to servers and handlers at random times, while they write streams and lists and deliver events. */
import { setTimeout as wait } from "node:timers/promises";
import { fileURLToPath } from "node:url";

import { PostgresServer } from "@holdfast/testkit";

import { byLength, vacuous, type Experiment, type Finding, type RunContext } from "../experiment.ts";
import { HandlerProcess } from "../process/handler-process.ts";
import { Cycle } from "../streams/cycle.ts";
import { Servers, type Server } from "../streams/servers.ts";
import { between } from "../workload/random.ts";
import type { Violation } from "../workload/violation.ts";

const PROGRAM = fileURLToPath(new URL("../streams/handler-program.ts", import.meta.url));
const KILLS_PER_CYCLE = 10;
const LIFE_MS_MIN = 5;
const LIFE_MS_MAX = 500;
/** The victims follow this order, so that a short run has all of them. A single server is the leader, and has no follower. */
const VICTIMS = ["leader", "handlers", "leader", "everything", "follower"] as const;

type Killable = Pick<Server, "kill" | "start">;

export const streamKills: Experiment = {
  name: "streams",
  tries:
    "Kills the server, the handlers or both with kill -9 while they write streams and lists and deliver events",
  minutes: 5,
  needs: [],
  run: (scope) => run(scope, undefined),
};

export const streamKillsOnSharedLog: Experiment = {
  name: "streams-shared-log",
  tries: "Repeats the streams experiment with two servers and a shared log in PostgreSQL",
  minutes: 8,
  needs: ["postgresql"],
  run: async (scope) => {
    await using stack = new AsyncDisposableStack();
    const postgres = stack.adopt(await PostgresServer.start(), (started) => started.stop());
    return await run(scope, postgres.url());
  },
};

async function run(scope: RunContext, logUrl: string | undefined): Promise<Finding> {
  const { directory, random, say } = scope;
  const rounds = scope.rounds ?? byLength(scope, { short: 10, long: 200 });
  const ledger = directory.file("ledger");
  await using stack = new AsyncDisposableStack();
  const handlers = stack.adopt(new HandlerProcess({ ledger, program: PROGRAM }), (each) => each.kill());
  const servers = stack.use(await Servers.create(directory, logUrl));
  for (const each of [handlers, ...servers.all]) await each.start();
  await servers.connect().admin.deployments.register({ url: handlers.url });

  const violations: Violation[] = [];
  const counts: Record<string, number> = {};
  const count = (what: string, times = 1): void => void (counts[what] = (counts[what] ?? 0) + times);
  let [round, faults] = [0, 0];
  while (round < rounds && violations.length === 0) {
    using cycle = new Cycle(`from${round}`, servers, random);
    for (const end = Math.min(rounds, round + KILLS_PER_CYCLE); round < end; round++) {
      // Every second kill can hit the recovery from the previous one. The others wait until the readers have reconnected.
      if (round % 2 === 0) await cycle.progress();
      const [what, victims] = await chooseVictims(round, servers, handlers);
      cycle.addReader();
      await wait(between(random, LIFE_MS_MIN, LIFE_MS_MAX));
      for (const server of servers.all) server.assertAlive();
      if (cycle.hasProvisionalOutput) faults += 1;
      count(`${what} killed`);
      await Promise.all(victims.map((victim) => victim.kill()));
      await Promise.all(victims.map((victim) => victim.start()));
    }
    const verdict = await cycle.verify(ledger);
    violations.push(...verdict.violations);
    for (const [what, times] of Object.entries(verdict.counts)) count(what, times);
    say(`${round} kills, ${counts["turns"]} turns and ${counts["events"]} events verified`);
  }
  const { turns = 0, events = 0, withdrawals = 0 } = counts;
  return {
    rounds: round,
    faults,
    verified: turns + events,
    violations,
    counts,
    notes: [],
    vacuous: vacuous(
      [
        faults >= round / 4,
        `only ${faults} of ${round} kills happened while a reader had provisional output`,
      ],
      [withdrawals > 0, "no reader received a withdrawal"],
    ),
  };
}

async function chooseVictims(
  round: number,
  servers: Servers,
  handlers: HandlerProcess,
): Promise<readonly [what: string, victims: readonly Killable[]]> {
  const what = VICTIMS[round % VICTIMS.length];
  if (what === "handlers") return [what, [handlers]];
  if (what === "everything") return [what, [handlers, ...servers.all]];
  const leader = await servers.leader();
  const follower = servers.all.find((server) => server !== leader);
  if (follower === undefined) return ["server", [leader]];
  return what === "follower" ? [what, [follower]] : ["leader", [leader]];
}
