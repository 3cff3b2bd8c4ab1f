/**
 * Converts a single-engine plan into a plan for several servers that share a log. The plan keeps faults that affect
 * handlers, clients and their network.
 */

import type { Random } from "../../random.ts";
import type { Fault, Operation, Plan } from "../plan.ts";
import type { ClusterFault } from "./cluster-fault.ts";

/** The prefix of cluster seeds. */
export const CLUSTER_PREFIX = "cluster-";

const SERVERS = 3;
type Kind = Exclude<ClusterFault["kind"], "log-forgets">;
const KINDS: readonly Kind[] = [
  "server-crash",
  "server-freeze",
  "freeze-at-dial",
  "server-slow",
  "server-disk-full",
  "server-secret",
  "hand-over",
  "log-cut",
  "log-trouble",
  "log-late",
  "log-down",
  "log-sessions-ended",
  "log-full",
];
/** The faults of a single-engine plan that also apply to a cluster. */
const KEPT = /^(handlers|net|clock)-/;
const LATE_CHANCE = 0.3;
const FORGETS_CHANCE = 0.25;
const CROWDED_CHANCE = 0.15;
const FREEZE_MS = 10_000;
const AT_ONCE_MS = 100;

type Struck = { readonly at: number; readonly fault: ClusterFault };

export function withServers(random: Random, plan: Plan): Plan {
  const span = plan.healAt / 1.2;
  const operations = withReaders(random, plan);
  const kept = plan.faults.filter(({ kind }) => KEPT.test(kind) && random.chance(0.5));
  const several = anyFaults(random, operations, span);
  const late = random.chance(LATE_CHANCE) ? lateResponses(random, operations) : [];
  const isCrowded = random.chance(CROWDED_CHANCE);
  const freezes = isCrowded ? freezesOfLeaders(random, operations) : [];
  const isForgetful = random.chance(FORGETS_CHANCE);
  const losses = isForgetful ? lossOfEntries(random, plan.healAt) : [];
  const firstId = 1 + Math.max(0, ...plan.faults.map(({ id }) => id));
  const added = [...several, ...late, ...freezes, ...losses].map(({ at, fault }, index): Fault => {
    return { id: firstId + index, at, ...fault };
  });
  const cluster = {
    servers: SERVERS,
    aheadMs: Array.from({ length: SERVERS }, () => random.pick([0, 0, 70, 10_000, 3_600_000])),
    takeOverMs: random.pick([1_000, 1_500]),
    logMs: random.pick([0.5, 5, 50]),
    // No server can start from a shared checkpoint that contains lost entries, so these runs take few checkpoints.
    checkpointEntries: random.pick(isForgetful ? [5, 300, 300, 300] : [5, 30, 300]),
  };
  const { limits } = plan.tuning;
  return {
    ...plan,
    tuning: { ...plan.tuning, limits: isCrowded ? { ...limits, attemptsMax: 1 } : limits, cluster },
    operations,
    faults: [...kept, ...added].sort((a, b) => a.at - b.at || a.id - b.id),
  };
}

function anyFaults(random: Random, operations: readonly Operation[], span: number): readonly Struck[] {
  const kinds = random.chance(0.1) ? [] : KINDS.filter(() => random.chance(0.5));
  if (kinds.length === 0) return [];
  return Array.from({ length: random.between(1, 20) }, () => ({
    at: when(random, operations, span),
    fault: drawFault(random, random.pick(kinds), span),
  }));
}

/**
 * Returns faults in which the log stores a client's request but delays its response until another server might have become
 * leader. Sometimes the response to the new leader is delayed too.
 */
function lateResponses(random: Random, operations: readonly Operation[]): readonly Struck[] {
  return operations.flatMap(({ at, kind }): readonly Struck[] => {
    if (kind !== "submit" || !random.chance(0.5)) return [];
    const records = { at, fault: { kind: "log-late", entry: "records", breaks: true, ms: 2_600 } } as const;
    const begin = { at, fault: { kind: "log-late", entry: "begin", breaks: false, ms: 2_600 } } as const;
    return random.chance(0.3) ? [records, begin] : [records];
  });
}

/**
 * Returns faults that freeze the leader. In these runs only one attempt runs at a time, so other attempts are queued when
 * the server freezes. They start when the server resumes, long after it was replaced as leader.
 */
function freezesOfLeaders(random: Random, operations: readonly Operation[]): readonly Struck[] {
  const fault = { kind: "server-freeze", server: "leader", ms: FREEZE_MS } as const;
  return operations.flatMap(({ at, kind }) =>
    kind === "submit" && random.chance(0.3) ? [{ at: at + random.below(AT_ONCE_MS), fault }] : [],
  );
}

/** Makes the log lose entries. This happens near the end of a run, because no guarantees hold afterward. */
function lossOfEntries(random: Random, healAt: number): readonly Struck[] {
  if (random.chance(0.3)) {
    // Leave time for another server to become leader before the frozen ones resume.
    const at = Math.max(0, healAt - 5_000);
    return [{ at, fault: { kind: "log-forgets", entries: { unreadBy: random.pick([1, 2]) } } }];
  }
  const at = healAt - 10;
  const server = random.below(SERVERS);
  const crashes: Struck[] = [];
  // One server restarts with the lost entries on its disk, while another has continued without them.
  if (random.chance(0.8)) {
    const other = (server + 1) % SERVERS;
    crashes.push(
      { at, fault: { kind: "server-crash", server, how: "kill", downMs: 10_000, losesDisk: false } },
      { at, fault: { kind: "server-crash", server: other, how: "kill", downMs: 100, losesDisk: true } },
    );
  }
  const diskOf = { diskOf: server };
  const entries = random.pick([1, 10, 1_000, diskOf, diskOf, diskOf]);
  return [...crashes, { at: at + 1, fault: { kind: "log-forgets", entries } }];
}

/** Picks the time of a fault, often while a request is in flight. */
function when(random: Random, operations: readonly Operation[], span: number): number {
  return random.chance(0.5) ? random.pick(operations).at + random.below(AT_ONCE_MS) : random.below(span);
}

/** Adds clients that poll for outcomes, including while a frozen leader is being replaced. */
function withReaders(random: Random, { operations, healAt }: Plan): readonly Operation[] {
  const all = [...operations];
  for (const { id: of, at, kind } of operations) {
    if (kind !== "submit" || random.chance(0.5)) continue;
    const left = Math.max(1, Math.ceil(healAt - at));
    for (let count = random.between(2, 20); count > 0; count--)
      all.push({
        id: all.length,
        at: at + random.below(random.chance(0.5) ? Math.min(left, FREEZE_MS) : left),
        kind: "output",
        of,
      });
  }
  return all.sort((a, b) => a.at - b.at || a.id - b.id);
}

function drawFault(random: Random, kind: Kind, span: number): ClusterFault {
  const server = random.pick([0, 1, 2, "leader", "leader", "leader"] as const);
  const ms = random.pick([50, 900, 2_500, 10_000, Math.floor(span / 5)]);
  switch (kind) {
    case "server-crash": {
      const how = random.pick(["kill", "power"] as const);
      return {
        kind,
        server,
        how,
        downMs: random.pick([1, 1_000, 5_000, 20_000]),
        losesDisk: random.chance(0.3),
      };
    }
    case "server-freeze":
    case "log-cut":
      return { kind, server, ms };
    case "freeze-at-dial":
      return { kind, ms: FREEZE_MS };
    case "server-slow":
      return {
        kind,
        server,
        stallMs: random.pick([150, 450, 450, 900]),
        ms: random.pick([ms, Math.floor(span)]),
      };
    case "server-disk-full":
      return { kind, server, isShown: random.chance(0.7), ms: random.pick([ms, Math.floor(span / 2)]) };
    case "server-secret":
      return { kind, server };
    case "hand-over":
      return { kind };
    case "log-trouble":
      return { kind, ms, share: random.pick([0.05, 0.3, 0.7]) };
    case "log-late":
      return {
        kind,
        entry: random.pick(["begin", "records"] as const),
        breaks: random.chance(0.5),
        ms: random.pick([900, 1_800, 2_600]),
      };
    case "log-down":
      return { kind, ms };
    case "log-sessions-ended":
      return { kind, ms, standby: random.pick(["catches up", "is promoted"] as const) };
    case "log-full":
      return { kind, ms, leftBytes: random.below(5_000) };
  }
}
