/** Decides where a body task runs: immediately for a small body, and in a worker thread for a large one. */

import { HoldfastError } from "@holdfast/protocol";

import type { TaskBody } from "../http/chunked-body.ts";
import {
  runPayloadParseTask,
  type BodyTaskArgument,
  type BodyTaskName,
  type BodyTaskResult,
} from "./body-tasks.ts";
import { BodyTaskThread } from "./body-thread.ts";

/** Parsing or hashing a body of this size takes a few milliseconds, whatever its shape. */
const INLINE_BYTES_MAX = 128 * 1024;
/** Larger bodies have their own thread, so that a medium body never waits for seconds behind them. */
const MEDIUM_BYTES_MAX = 1024 * 1024;
const PENDING_BYTES_MAX = 256 * 1024 * 1024;
/** The setting that changes that limit in a server. It appears in the details of an `overloaded` error. */
export const BODY_QUEUE_SETTING_NAME = "ingress.receivingBytesMax";

/** All engines of a process share the threads, which keep no state between tasks. */
const mediumBodies = new BodyTaskThread();
const largeBodies = new BodyTaskThread();

export type MaybePromise<T> = T | Promise<T>;

export class BodyTaskDispatcher {
  readonly #usesThreads: boolean;
  readonly #pendingBytesMax: number;
  #isClosed = false;

  /** An engine with a virtual clock must not use threads, because the clock cannot wait for them. */
  constructor(usesThreads: boolean, pendingBytesMax: number = PENDING_BYTES_MAX) {
    this.#usesThreads = usesThreads;
    this.#pendingBytesMax = pendingBytesMax;
  }

  isLarge(bytes: number): boolean {
    return this.#usesThreads && bytes > INLINE_BYTES_MAX;
  }

  /** Like `run`, for a request that has had no effect yet. Throws `overloaded` if too many bodies are queued. */
  runOrReject<Name extends BodyTaskName>(
    name: Name,
    body: TaskBody,
    argument: BodyTaskArgument<Name>,
    cost: number = body.length,
  ): MaybePromise<BodyTaskResult<Name>> {
    if (this.isLarge(cost) && threadFor(body).pendingBytes >= this.#pendingBytesMax) {
      const reason = `the limit of ${this.#pendingBytesMax} bytes for request bodies that wait for validation (${BODY_QUEUE_SETTING_NAME}) has been reached`;
      throw new HoldfastError("overloaded", {
        reason,
        name: BODY_QUEUE_SETTING_NAME,
        limit: this.#pendingBytesMax,
      });
    }
    const result = this.run(name, body, argument, cost);
    if (!(result instanceof Promise)) return result;
    return result.then((value) => {
      if (this.#isClosed) throw new HoldfastError("shutting-down");
      return value;
    });
  }

  /** Runs a task. `cost` is the number of bytes that could be parsed in the time that the task takes. */
  run<Name extends BodyTaskName>(
    name: Name,
    body: TaskBody,
    argument: BodyTaskArgument<Name>,
    cost: number = body.length,
  ): MaybePromise<BodyTaskResult<Name>> {
    const request = { name, body, argument };
    return this.isLarge(cost)
      ? (threadFor(body).run(request) as Promise<BodyTaskResult<Name>>)
      : runPayloadParseTask(request);
  }

  /** Rejects the requests that are still being processed, so that they do not access a closed store afterwards. */
  close(): void {
    this.#isClosed = true;
  }
}

function threadFor({ length }: TaskBody): BodyTaskThread {
  return length > MEDIUM_BYTES_MAX ? largeBodies : mediumBodies;
}

/** Calls `use` with the value, synchronously unless the value is a promise. */
export function andThen<T, U>(value: MaybePromise<T>, use: (value: T) => MaybePromise<U>): MaybePromise<U> {
  return value instanceof Promise ? value.then(use) : use(value);
}

/** Runs `work`, and passes its error to `failed`, whether `work` throws or returns a promise that rejects. */
export function catchErrors(work: () => MaybePromise<void>, failed: (error: unknown) => void): void {
  try {
    const result = work();
    if (result instanceof Promise) result.catch(failed);
  } catch (error) {
    failed(error);
  }
}
