/**
 * Runs work of any duration in other partitions, such as a replay check. The caller polls for the result, so it detects a dead
 * or frozen partition within seconds. A job starts only when its partition has applied the caller's configuration.
 */

import { randomUUID } from "node:crypto";

import { HoldfastError } from "@holdfast/protocol";

import type { EngineAccess } from "./engine-access.ts";
import type { PartitionCalls, Procedure } from "./partition-calls.ts";

/** A poll returns after `HOLD_MS` without progress, and fails after `POLL_MS` without a response. */
const HOLD_MS = 1_000;
const POLL_MS = 4_000;
/** A job that is not polled for this long is stopped. */
const ABANDONED_MS = 120_000;
const CONFIG_CHECK_MS = 20;
const CONFIG_CHECKS_MAX = 200;

/** Names a job. A streaming job produces any number of outputs, and any other job produces one. */
export type Job<Input, Output> = { readonly job: string; readonly signature?: (input: Input) => Output };
export type JobEngine = Pick<EngineAccess, "partitions" | "tables" | "delay">;
export type IsStopped = () => boolean;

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

/** Implements a job that has one output. Does nothing if there is only one partition. */
export function serveJob<Input, Output>(
  engine: JobEngine,
  closing: AbortSignal | undefined,
  job: Job<Input, Output>,
  run: (input: Input, isStopped: IsStopped) => Promise<Output>,
): void {
  // oxlint-disable-next-line require-yield
  serveStream(engine, closing, job, async function* (input, isStopped) {
    return await run(input, isStopped);
  });
}

/** Implements a streaming job. It produces an output only when the caller asks for the next one. */
export function serveStream<Input, Output>(
  engine: JobEngine,
  closing: AbortSignal | undefined,
  job: Job<Input, Output>,
  run: (input: Input, isStopped: IsStopped) => Outputs<Output>,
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
    return yield* run(input, () => isClosing() || !jobs.has(id));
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
export async function* streamFrom<Input, Output>(
  engine: JobEngine,
  partition: number,
  job: Job<Input, Output>,
  input: Input,
  isStopped?: IsStopped,
): Outputs<Output> {
  const [id, partitions] = [randomUUID(), engine.partitions as PartitionCalls];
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

/** Runs a job that has one output in one partition. */
export async function runJob<Input, Output>(
  ...parameters: Parameters<typeof streamFrom<Input, Output>>
): Promise<Output> {
  return (await streamFrom(...parameters).next()).value as Output;
}

/** Like `runJob`, but the output is undefined if the partition is unavailable. */
export function tryJob<Input, Output>(
  ...parameters: Parameters<typeof streamFrom<Input, Output>>
): Promise<Output | undefined> {
  return runJob(...parameters).catch((error: unknown) => {
    if (error instanceof HoldfastError && error.status >= 500) return undefined;
    throw error;
  });
}

export function partitionNumbers({ tables }: Pick<JobEngine, "tables">): number[] {
  return Array.from({ length: tables.partitions.placement?.count ?? 1 }, (_, partition) => partition);
}

/** Runs a job in all partitions concurrently. The output of a partition that is unavailable is undefined. */
export function tryEverywhere<Input, Output>(
  engine: JobEngine,
  job: Job<Input, Output>,
  inputFor: (partition: number) => Input,
  isStopped?: IsStopped,
): Promise<Array<Output | undefined>> {
  return Promise.all(
    partitionNumbers(engine).map((partition) =>
      tryJob(engine, partition, job, inputFor(partition), isStopped),
    ),
  );
}

/** Runs a job in all partitions concurrently. If one of them fails, the others finish before its error is thrown. */
export async function runEverywhere<Input, Output>(
  engine: JobEngine,
  job: Job<Input, Output>,
  input: Input,
  isStopped?: IsStopped,
): Promise<Output[]> {
  const outputs = partitionNumbers(engine).map((each) => runJob(engine, each, job, input, isStopped));
  await Promise.allSettled(outputs);
  return await Promise.all(outputs);
}

function procedureOf<Input, Output>({ job }: Job<Input, Output>): Procedure<Poll<Input>, Progress<Output>> {
  return { name: `job.${job}` };
}
