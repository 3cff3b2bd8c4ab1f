/** Checks that the backlog agrees with the invocation rows, and that it will be served. */
import type { Invocation } from "../rows.ts";
import { nextBacklogStep } from "../rules/dispatch/backlog-drain.ts";
import { idAtBacklogPosition } from "../rules/dispatch/backlog.ts";
import type { Tables } from "../tables/tables.ts";

export class BacklogInvariants {
  readonly #tables: Tables;
  /** The number of invocations found, by queue. */
  readonly #lengths = new Map<number, number>();
  #running = 0;

  constructor(tables: Tables) {
    this.#tables = tables;
  }

  /** Counts an invocation. Returns its problem, if it has one. */
  add(row: Readonly<Invocation>): string | undefined {
    if (row.status === "running") this.#running += 1;
    const position = row.extras?.backlog;
    if (position === undefined) return undefined;
    const [id, seq] = position;
    this.#lengths.set(id, (this.#lengths.get(id) ?? 0) + 1);
    if (row.status !== "ready" && row.status !== "backing-off")
      return `is in the backlog, but is ${row.status}`;
    const queue = this.#tables.backlog.queues.find((each) => each.id === id);
    const isQueued =
      queue?.deployment === (row.deployment ?? "") &&
      queue.hasSlots === row.hasSlot &&
      queue.head <= seq &&
      idAtBacklogPosition(this.#tables, position) === row.id;
    return isQueued ? undefined : "is missing from its queue in the backlog, so it would never start";
  }

  /** Yields the problems of the backlog itself. Call this after adding every invocation. */
  *problems(): Generator<string, void, undefined> {
    const tables = this.#tables;
    const { running, queues, breakers, timer } = tables.backlog;
    // The count can be lower, because earlier editions did not maintain it.
    if (running > this.#running) yield `counts ${running} running invocations, expected ${this.#running}`;
    for (const queue of queues) {
      const name = `${queue.service}/${queue.handler}`;
      if (queue.length !== this.#lengths.get(queue.id)) yield `has an incorrect count for ${name}`;
      if (nextBacklogStep(tables, queue) !== undefined && tables.timers.get(timer) === undefined)
        yield `has no timer, so the calls to ${name} would never start`;
    }
    for (const { deployment, throttle } of breakers)
      if (throttle !== undefined && tables.timers.get(throttle.timer) === undefined)
        yield `has no timer to probe the deployment ${deployment}`;
  }
}
