/**
 * Runs work of any duration in other partitions, such as a replay check. The caller polls for the result, so it detects a dead
 * or frozen partition within seconds. A job starts only when its partition has applied the caller's configuration.
 */

import { randomUUID } from "node:crypto";

import { HoldfastError } from "@holdfast/protocol";

import type { EngineAccess, Rpc } from "./engine-access.ts";
import { partitionNumbers } from "./partition-calls.ts";

/** A poll returns after `HOLD_MS` without progress, and fails after `POLL_MS` without a response. */
const HOLD_MS = 1_000;
const POLL_MS = 4_000;
/** A job that is not polled for this long is stopped. */
const ABANDONED_MS = 120_000;
const CONFIG_CHECK_MS = 20;
const CONFIG_CHECKS_MAX = 200;

/** A streaming job produces an output whenever the caller asks for the next one. Any other job produces one output. */
export type PartitionJob<Input, Output> = {
  readonly job: string;
  /** The implementation. Without it, the job can run only while several partitions serve it. */
  readonly run?: (
    engine: EngineAccess,
    input: Input,
    isStopped: IsJobStopped,
  ) => Promise<Output> | Outputs<Output>;
};
export type IsJobStopped = () => boolean;

type Start<Input> = { readonly input: Input; readonly configVersion: number };
type Poll<Input> = { readonly id: string; readonly start?: Start<Input> | undefined; readonly stop?: true };
/** Undefined if the next output is not ready yet. */
type Progress<Output> = IteratorResult<Output, Output | void> | undefined;
type Outputs<Output> = AsyncGenerator<Output, Output | void, void>;
type Running<Output> = {
  readonly outputs: Outputs<Output>;
  next?: Promise<Progress<Output>> | undefined;
  polls: number;
};

/** Lets other partitions run the implementations of these jobs. */
export function serveRemoteJobs(
  engine: EngineAccess,
  closing: AbortSignal | undefined,
  jobs: ReadonlyArray<PartitionJob<never, unknown>>,
): void {
  for (const job of jobs)
    serveRemoteJob(engine, closing, job, (input, isStopped) => runLocally(engine, job, input, isStopped));
}

function runLocally<Input, Output>(
  engine: EngineAccess,
  { job, run }: PartitionJob<Input, Output>,
  input: Input,
  isStopped: IsJobStopped,
): Outputs<Output> {
  if (run === undefined) throw new Error(`The job ${job} has no implementation`);
  return outputsOf(run(engine, input, isStopped));
}

async function* outputsOf<Output>(result: Promise<Output> | Outputs<Output>): Outputs<Output> {
  return Symbol.asyncIterator in result ? yield* result : await result;
}

/** Implements a job. Does nothing if there is only one partition. */
export function serveRemoteJob<Input, Output>(
  engine: EngineAccess,
  closing: AbortSignal | undefined,
  job: PartitionJob<Input, Output>,
  run: (input: Input, isStopped: IsJobStopped) => Promise<Output> | Outputs<Output>,
): void {
  const { partitions } = engine;
  if (partitions === undefined) return;
  const jobs = new Map<string, Running<Output>>();
  const isClosing = (): boolean => closing?.aborted === true;
  const unavailable = (): HoldfastError =>
    new HoldfastError("partition-unavailable", { partition: partitions.placement.partition });
  const end = (id: string): void => {
    const running = jobs.get(id);
    jobs.delete(id);
    running?.outputs.return().catch(() => undefined);
  };
  async function* begin(id: string, { input, configVersion }: Start<Input>): Outputs<Output> {
    for (let checks = 0; engine.tables.partitions.configVersion < configVersion; checks++) {
      if (checks === CONFIG_CHECKS_MAX) throw unavailable();
      await engine.delay(CONFIG_CHECK_MS);
    }
    return yield* outputsOf(run(input, () => isClosing() || !jobs.has(id)));
  }
  partitions.serve(procedureOf(job), async ({ id, start, stop }) => {
    if (stop === true) {
      end(id);
      return undefined;
    }
    if (start !== undefined) jobs.set(id, { outputs: begin(id, start), polls: 0 });
    const running = jobs.get(id);
    if (running === undefined) throw unavailable();
    const polls = (running.polls += 1);
    try {
      running.next ??= running.outputs.next();
      const progress = await Promise.race([running.next, engine.delay(HOLD_MS).then(() => undefined)]);
      // The job may have ended early, and a partial result must not pass for a complete one.
      if (isClosing()) throw unavailable();
      if (progress !== undefined) running.next = undefined;
      if (progress?.done === true) jobs.delete(id);
      else void engine.delay(ABANDONED_MS).then(() => jobs.get(id)?.polls === polls && end(id));
      return progress;
    } catch (error) {
      end(id);
      throw isClosing() ? unavailable() : error;
    }
  });
}

/** Yields the outputs of a streaming job in one partition. Throws `partition-unavailable` instead of ending early. */
export async function* streamRemoteJob<Input, Output>(
  engine: EngineAccess,
  partition: number,
  job: PartitionJob<Input, Output>,
  input: Input,
  isStopped?: IsJobStopped,
): Outputs<Output> {
  const { partitions } = engine;
  if (partitions === undefined) {
    if (engine.tables.partitions.others.includes(partition))
      throw new HoldfastError("partition-unavailable", { partition });
    return yield* runLocally(engine, job, input, () => isStopped?.() === true);
  }
  const id = randomUUID();
  const poll = (request: Poll<Input>) =>
    partitions.call(partition, procedureOf(job), request, { timeoutMs: POLL_MS });
  let start: Start<Input> | undefined = { input, configVersion: engine.tables.partitions.configVersion };
  let progress: Progress<Output>;
  try {
    for (; isStopped?.() !== true; start = undefined) {
      progress = await poll({ id, start });
      if (progress?.done === true) return progress.value;
      if (progress !== undefined) yield progress.value;
    }
    throw new HoldfastError("shutting-down");
  } finally {
    if (progress?.done !== true) poll({ id, stop: true }).catch(() => undefined);
  }
}

export async function runJobInPartition<Input, Output>(
  ...parameters: Parameters<typeof streamRemoteJob<Input, Output>>
): Promise<Output> {
  return (await streamRemoteJob(...parameters).next()).value as Output;
}

/** Like `runJobInPartition`, but the output is undefined if the partition is unavailable. */
export function tryPartitionJob<Input, Output>(
  ...parameters: Parameters<typeof streamRemoteJob<Input, Output>>
): Promise<Output | undefined> {
  return runJobInPartition(...parameters).catch((error: unknown) => {
    if (error instanceof HoldfastError && error.status >= 500) return undefined;
    throw error;
  });
}

/** Runs a job in all partitions concurrently. The output of a partition that is unavailable is undefined. */
export function tryBroadcastJob<Input, Output>(
  engine: EngineAccess,
  job: PartitionJob<Input, Output>,
  inputFor: (partition: number) => Input,
  isStopped?: IsJobStopped,
): Promise<Array<Output | undefined>> {
  return Promise.all(
    partitionNumbers(engine).map((partition) =>
      tryPartitionJob(engine, partition, job, inputFor(partition), isStopped),
    ),
  );
}

/** Runs a job in all partitions concurrently. If one of them fails, the others finish before its error is thrown. */
export async function broadcastJob<Input, Output>(
  engine: EngineAccess,
  job: PartitionJob<Input, Output>,
  input: Input,
  isStopped?: IsJobStopped,
): Promise<Output[]> {
  const outputs = partitionNumbers(engine).map((each) =>
    runJobInPartition(engine, each, job, input, isStopped),
  );
  await Promise.allSettled(outputs);
  return await Promise.all(outputs);
}

function procedureOf<Input, Output>({
  job,
}: PartitionJob<Input, Output>): Rpc<Poll<Input>, Progress<Output>> {
  return { name: `job.${job}` };
}
