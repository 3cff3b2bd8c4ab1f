/** The `chat` scenario, which measures the disk space of a long conversation and whether its turns get more expensive. */
import { randomBytes } from "node:crypto";
import { join } from "node:path";

import { until } from "@holdfast/testkit";

import type { History } from "../../handlers/holdfast-streams.ts";
import { directoryBytes } from "../../machine/directory-bytes.ts";
import { allThreadsCpuMs } from "../../machine/usage.ts";
import type { Cell, CellContext } from "../cell.ts";
import type { Measurement } from "../measurement.ts";
import { post } from "../post.ts";
import { startStreamServer, type StreamServer } from "./stream-server.ts";

const TURNS = 500;
const QUICK_TURNS = 50;
/** The number of turns that are compared at each end of the conversation. */
const COMPARED_TURNS = 20;
const QUESTION_CHARACTERS = 100;
const ANSWER_CHARACTERS = 4_000;
const SAMPLE_MS = 20;
const MB = 1e6;

type Cost = { readonly ms: number; readonly serverCpuMs: number; readonly handlersCpuMs: number };

export const chatCell: Cell = {
  scenario: "chat",
  title: "500 chat turns with 2 MB of history: size of the data directory after a checkpoint",
  connections: 1,
  unit: "MB",
  better: "lower",
  quickRoundsMax: 1,
  ignoresDuration: true,
  isOptIn: true,
  contenders: ["holdfast"],
  lacks: () => (process.platform === "linux" ? undefined : "measuring thread CPU time requires Linux"),
  measure,
};

/** The first conversation measures the disk space on an empty server. It also warms up the server for the second one. */
async function measure(stage: CellContext): Promise<Measurement> {
  const turns = stage.quick ? QUICK_TURNS : TURNS;
  await using server = await startStreamServer(stage);
  const { leftMB, ...disk } = await measureDisk(server, turns);
  const costs = await converse(server, "second", turns);
  const [first, last] = [costs.slice(0, COMPARED_TURNS), costs.slice(-COMPARED_TURNS)];
  const compare = (name: string, field: keyof Cost): Record<string, number> => {
    const [early, late] = [medianOf(first, field), medianOf(last, field)];
    return { [`${name}FirstMs`]: early, [`${name}LastMs`]: late, [`${name}Ratio`]: late / early };
  };
  return {
    value: leftMB,
    extra: {
      turns,
      ...disk,
      ...compare("time", "ms"),
      ...compare("serverCpu", "serverCpuMs"),
      ...compare("handlersCpu", "handlersCpuMs"),
    },
  };
}

async function measureDisk(
  server: StreamServer,
  turns: number,
): Promise<Readonly<Record<"leftMB" | "peakMB" | "logMB" | "storeMB", number>>> {
  const { dataDirectory } = server.running;
  let peak = 0;
  using _sampler = setInterval(() => (peak = Math.max(peak, directoryBytes(dataDirectory))), SAMPLE_MS);
  await converse(server, "first", turns);
  await until(async () => (await server.metric("holdfast_checkpoint_age_seconds")) === 0, "a checkpoint", {
    pauseMs: 250,
  });
  const [left, log] = [directoryBytes(dataDirectory), directoryBytes(join(dataDirectory, "log"))];
  return {
    leftMB: left / MB,
    peakMB: Math.max(peak, left) / MB,
    logMB: log / MB,
    storeMB: (left - log) / MB,
  };
}

/** Runs the turns of one conversation, and verifies that each turn has read the whole history. */
async function converse(server: StreamServer, key: string, turns: number): Promise<Cost[]> {
  const { running, serverPid, handlersPid } = server;
  const costs: Cost[] = [];
  for (let turn = 0; turn < turns; turn++) {
    const question = JSON.stringify(randomBytes(QUESTION_CHARACTERS / 2).toString("hex"));
    const [serverBefore, handlersBefore] = [allThreadsCpuMs(serverPid), allThreadsCpuMs(handlersPid)];
    const startedAt = performance.now();
    const response = await post(running, `/chat/${key}/turn`, question);
    costs.push({
      ms: performance.now() - startedAt,
      serverCpuMs: allThreadsCpuMs(serverPid) - serverBefore,
      handlersCpuMs: allThreadsCpuMs(handlersPid) - handlersBefore,
    });
    const { messages, bytes } = JSON.parse(response) as History;
    if (messages !== 2 * turn || bytes !== turn * (QUESTION_CHARACTERS + ANSWER_CHARACTERS))
      throw new Error(`turn ${turn} read an incorrect history: ${response}`);
  }
  return costs;
}

function medianOf(costs: readonly Cost[], field: keyof Cost): number {
  const sorted = costs.map((cost) => cost[field]).toSorted((a, b) => a - b);
  return sorted[Math.floor(sorted.length / 2)] ?? Number.NaN;
}
