/** A worker thread that runs body tasks one at a time, in order. It starts on demand, and exits when it is idle. */

import { clearTimeout, setTimeout } from "node:timers";
import type { Worker } from "node:worker_threads";

import { HoldfastError } from "@holdfast/protocol";
import { concatWithoutBlocking, startWorker } from "@holdfast/storage";

import type { TaskBody } from "../http/chunked-body.ts";
import type { BodyTaskReply, BodyTaskRequest } from "./body-tasks.ts";

/** The idle time after which the thread exits, which frees the values that it has parsed. */
const IDLE_MS = 10_000;
/**
 * Tasks are sent until their bodies in flight reach this size. If each task waited for the previous reply, a busy main thread
 * would complete only one task per tick.
 */
const IN_FLIGHT_BYTES_MAX = 2 * 1024 * 1024;

type Task = PromiseWithResolvers<unknown> & { readonly request: BodyTaskRequest };

export class BodyTaskThread {
  #worker: Worker | undefined;
  #idleTimer: NodeJS.Timeout | undefined;
  #queued: Task[] = [];
  /** The tasks that were sent to the thread, in the order in which it replies. */
  readonly #inFlight: Task[] = [];
  #isSending = false;
  #pendingBytes = 0;

  /** The total size of the bodies that are queued or being processed. */
  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  run(request: BodyTaskRequest): Promise<unknown> {
    const { length } = request.body;
    const task: Task = { ...Promise.withResolvers(), request };
    this.#pendingBytes += length;
    this.#queued.push(task);
    void this.#sendQueued();
    return task.promise.finally(() => (this.#pendingBytes -= length));
  }

  /** Never rejects. */
  async #sendQueued(): Promise<void> {
    if (this.#isSending) return;
    this.#isSending = true;
    clearTimeout(this.#idleTimer);
    while (this.#inFlight.reduce((sum, { request }) => sum + request.body.length, 0) < IN_FLIGHT_BYTES_MAX) {
      const task = this.#queued.shift();
      if (task === undefined) break;
      await this.#send(task).catch(task.reject);
    }
    this.#isSending = false;
    if (this.#inFlight.length === 0) this.#exitWhenIdle();
  }

  async #send(task: Task): Promise<void> {
    const { body } = task.request;
    // A task that is sent behind another one keeps its body, because it is retried if the other one crashes the thread.
    if ("chunks" in body && this.#inFlight.length === 0) return this.#post(task, body, body.chunks);
    const copy = await concatWithoutBlocking("chunks" in body ? body.chunks : [body]);
    this.#post(task, copy, [copy]);
  }

  #post(task: Task, body: TaskBody, transferred: readonly Uint8Array<ArrayBuffer>[]): void {
    const worker = (this.#worker ??= this.#start());
    worker.ref();
    worker.postMessage(
      { ...task.request, body },
      transferred.map(({ buffer }) => buffer),
    );
    this.#inFlight.push(task);
  }

  #start(): Worker {
    const worker = startWorker(new URL("./body-worker.ts", import.meta.url), { name: "holdfast-bodies" });
    let failure: unknown = new Error("The thread that processes large bodies has exited");
    worker.on("message", (reply: BodyTaskReply) => this.#receive(reply));
    // Replies are matched to tasks by their order, so a reply that cannot be read must still end its task.
    worker.on("messageerror", (error) => {
      this.#inFlight.shift()?.reject(error);
      void this.#sendQueued();
    });
    worker.on("error", (error: unknown) => (failure = error));
    // Node delivers all replies before "exit", so the oldest task in flight is the one that failed. The others are retried.
    return worker.on("exit", () => {
      if (this.#worker !== worker) return;
      this.#worker = undefined;
      this.#inFlight.shift()?.reject(failure);
      this.#queued = [...this.#inFlight.splice(0), ...this.#queued];
      void this.#sendQueued();
    });
  }

  #receive(reply: BodyTaskReply): void {
    const task = this.#inFlight.shift();
    if ("result" in reply) task?.resolve(reply.result);
    else {
      const { code, details, ...texts } = reply.rejection;
      task?.reject(new HoldfastError(code, details, texts));
    }
    void this.#sendQueued();
  }

  #exitWhenIdle(): void {
    this.#worker?.unref();
    this.#idleTimer = setTimeout(() => {
      void this.#worker?.terminate();
      this.#worker = undefined;
    }, IDLE_MS).unref();
  }
}
