/** Sequential steps on a log in PostgreSQL, while the store holds data that no step touches. */
import { join } from "node:path";

import { Child, freePort, PostgresServer } from "@holdfast/testkit";

import { holdfastProcesses } from "../../contenders/holdfast.ts";
import { holdfastLauncher } from "../../contenders/packed-program.ts";
import { RunningTwoProcesses, type TwoProcesses } from "../../contenders/two-processes.ts";
import { readMetrics } from "../../machine/metrics.ts";
import { post } from "../post.ts";

/** A tenth of the default, which shortens the measurement and makes uploads ten times as frequent. */
export const CHECKPOINT_ENTRIES = 10_000;
const FILE_BYTES = 200_000;
const STEPS_PER_CALL = 200;
/** Ends a measurement in which the server writes no checkpoint. */
const STEPS_MAX = 500_000;

export interface SharedLogOptions {
  readonly directory: string;
  readonly storedBytes: number;
  readonly checkpointEntries: number;
}

export type SharedLogCosts = {
  /** The bytes of PostgreSQL's write-ahead log, per step. */
  readonly bytes: number;
  readonly stepsPerCheckpoint: number;
};

/**
 * Starts a database and a server, and measures from one shared checkpoint to the end of the next. The result therefore includes
 * exactly one upload, however rarely the server uploads.
 */
export async function measureSharedLog(options: SharedLogOptions): Promise<SharedLogCosts> {
  await using stack = new AsyncDisposableStack();
  const database = stack.adopt(await PostgresServer.start(), (started) => started.stop());
  await createLog(database.url(), options);
  const processes = onSharedLog(database.url(), await freePort(), options.checkpointEntries);
  const running = await RunningTwoProcesses.start(processes, join(options.directory, "shared"));
  stack.defer(() => running.stop());

  const walBytes = (): number => Number(database.query("SELECT pg_current_wal_lsn() - '0/0'")[0]);
  const before = walBytes();
  const steps = await stepUntilCheckpoint(running);
  return { bytes: (walBytes() - before) / steps, stepsPerCheckpoint: steps };
}

/** Fills a local store and copies it to the database, so that the log starts with a checkpoint of the whole store. */
async function createLog(logUrl: string, { directory, storedBytes }: SharedLogOptions): Promise<void> {
  const local = await RunningTwoProcesses.start(holdfastProcesses, join(directory, "local"));
  try {
    for (let file = 0; file < storedBytes / FILE_BYTES; file++)
      await post(local, `/archive/file-${file}/put`, String(FILE_BYTES));
  } finally {
    await local.stop();
  }
  const args = [holdfastLauncher(), "log", "copy", local.dataDirectory, logUrl];
  await using copy = new Child({ command: process.execPath, args });
  if ((await copy.ended).code !== 0) throw copy.failure("the log could not be copied");
}

function onSharedLog(logUrl: string, clusterPort: number, checkpointEntries: number): TwoProcesses {
  const settings = [`cluster.port=${clusterPort}`, `cluster.checkpointEntries=${checkpointEntries}`];
  return {
    ...holdfastProcesses,
    server: (location) => {
      const { command, args } = holdfastProcesses.server(location);
      return { command, args: [...args, "--log", logUrl, ...settings.flatMap((each) => ["--set", each])] };
    },
  };
}

/**
 * Runs steps until the server has completed a shared checkpoint, and returns the number of steps that it covers. Each step is
 * one log entry. The steps that ran during the upload belong to the next checkpoint.
 */
async function stepUntilCheckpoint(running: RunningTwoProcesses): Promise<number> {
  const adminUrl = `http://${running.admin.host}:${running.admin.port}`;
  let previous = 0;
  for (let steps = STEPS_PER_CALL; steps <= STEPS_MAX; steps += STEPS_PER_CALL) {
    const sum = await post(running, "/archive/job/steps", String(STEPS_PER_CALL));
    if (sum !== String(STEPS_PER_CALL)) throw new Error(`${STEPS_PER_CALL} steps returned ${sum}`);
    const entriesBehind = (await readMetrics(adminUrl))("holdfast_cluster_checkpoint_behind_entries");
    // The metric also drops when a new leader first lists the checkpoints, but then still includes all steps.
    if (entriesBehind < previous && entriesBehind < steps) return steps - entriesBehind;
    previous = entriesBehind;
  }
  throw new Error(`the server wrote no shared checkpoint in ${STEPS_MAX} steps`);
}
