/**
 * Implements `concurrentUndos`. With the option, a step with an undo or a call records which work had finished when it started.
 * The order of the undos depends only on those records and on the order of the results in the journal.
 */
import type { Command, HeaderPair } from "@holdfast/protocol";

import type { DurableOp } from "./durable-operations.ts";

/**
 * The entry of `positions` that names the newest result of work with an undo that the handler had received, or 0. Work without the
 * entry follows all work that started before it.
 */
const FOLLOWS_KEY = "follows";

/** Adds the entry to a command that is about to be issued. */
export function withFollows<Issued extends Command>(command: Issued, follows: number | undefined): Issued {
  if (follows === undefined) return command;
  const positions: HeaderPair[] = [[FOLLOWS_KEY, String(follows)]];
  return { ...command, positions };
}

export function recordedFollows({ positions }: Command): string | undefined {
  return positions?.find(([key]) => key === FOLLOWS_KEY)?.[1];
}

export interface UndoTask {
  /** The step or call to reverse, and its completion id. */
  readonly work: DurableOp;
  readonly id: number;
  /** `inTurn` must wrap each command. */
  run(inTurn: UndoTurn): Promise<void>;
}

/** Calls `issue` when its command is next in the journal, or is new. `issue` must issue the command synchronously. */
export type UndoTurn = <Value>(issue: () => Promise<Value>) => Promise<Value>;

interface ScheduledTask extends UndoTask {
  /** Positions of results: the newest that the work followed, its own, and the newest of this and all earlier work. */
  readonly follows: number;
  readonly end: number;
  readonly latestEnd: number;
  state: "blocked" | "running" | "done";
}

export class UndoOrder {
  /** The recorded values of `FOLLOWS_KEY`, by completion id. */
  readonly #follows = new Map<number, number>();
  readonly #unfinished = new Map<number, DurableOp>();
  #newest = { id: 0, position: 0 };
  #checkedAt = 0;

  /** Returns the value to record for work that starts after `position` notifications. */
  current(position: number): number {
    if (position !== this.#checkedAt) for (const [id, work] of this.#unfinished) this.track(id, work);
    this.#checkedAt = position;
    return this.#newest.id;
  }

  /** Call for work with an undo. In a replay, it can already have its result. */
  track(id: number, work: DurableOp): void {
    const { position = Infinity } = work;
    if (position === Infinity) this.#unfinished.set(id, work);
    else this.#unfinished.delete(id);
    if (position < Infinity && position > this.#newest.position) this.#newest = { id, position };
  }

  get isRecorded(): boolean {
    return this.#follows.size > 0;
  }

  record(id: number, follows: number): void {
    this.#follows.set(id, follows);
  }

  /**
   * Starts each task once the tasks of all work that followed its work are done.
   *
   * @param tasks In the order in which the work started.
   * @param endOf Returns the position of the result of work with an undo, including discarded work.
   */
  run(
    tasks: readonly UndoTask[],
    endOf: (id: number) => number | undefined,
    peek: () => Command | undefined,
  ): Promise<void> {
    let latestEnd = 0;
    const remaining = tasks.map((task): ScheduledTask => {
      const followed = this.#follows.get(task.id);
      const follows = followed === 0 ? 0 : (endOf(followed ?? 0) ?? Infinity);
      const end = task.work.position ?? Infinity;
      latestEnd = Math.max(latestEnd, end);
      return { ...task, follows, end, latestEnd, state: "blocked" };
    });
    const byId = new Map<number | undefined, ScheduledTask>(remaining.map((task) => [task.id, task]));
    const turns = new Map<ScheduledTask, () => void>();
    const { promise, resolve, reject } = Promise.withResolvers<void>();

    const start = (task: ScheduledTask): void => {
      task.state = "running";
      const inTurn: UndoTurn = async (issue) => {
        // The order of concurrent commands depends on when their results arrived, so a replay follows the journal.
        while ((recordedTask() ?? task) !== task)
          await new Promise<void>((wake) => void turns.set(task, wake));
        const isRecorded = peek() !== undefined;
        const result = issue();
        // Deferred, because a recursion would be as deep as the number of recorded undos.
        if (isRecorded) void Promise.resolve().then(advance);
        return await result;
      };
      task.run(inTurn).then(() => {
        task.state = "done";
        advance();
      }, reject);
    };
    const recordedTask = (): ScheduledTask | undefined => {
      const task = byId.get(peek()?.undoes);
      return task?.state === "done" ? undefined : task;
    };
    const advance = (): void => {
      const next = recordedTask();
      for (const task of next === undefined ? turns.keys() : [next]) {
        turns.get(task)?.();
        turns.delete(task);
      }
      if (next !== undefined) return next.state === "blocked" ? start(next) : undefined;
      while (remaining.at(-1)?.state === "done") remaining.pop();
      if (remaining.length === 0) return resolve();
      let blockedUpTo = 0;
      for (
        let at = remaining.length - 1, task;
        (task = remaining[at]) && task.latestEnd > blockedUpTo;
        at--
      ) {
        if (task.state === "blocked" && task.end > blockedUpTo) start(task);
        if (task.state !== "done") blockedUpTo = Math.max(blockedUpTo, task.follows);
      }
    };
    advance();
    return promise;
  }
}
