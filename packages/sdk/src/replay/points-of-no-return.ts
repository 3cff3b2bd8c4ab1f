/**
 * Tracks the running functions of `ctx.pointOfNoReturn`: which code is inside one, and which operations are not its own.
 *
 * Code is inside a point if it uses the context that the point passed, or runs in the asynchronous context of its function.
 */
import { UsageError } from "../errors.ts";
import type { AsyncContexts } from "./async-contexts.ts";
import type { DurableOp } from "./durable-operations.ts";

export interface Point {
  /** The points that contain this one. */
  readonly outer: readonly Point[];
  /** The operations that were unfinished when the point began, or that other code has started since. */
  readonly otherWork: Set<DurableOp>;
  /** True if another branch of the handler has been in flight since the point began. */
  isConcurrent: boolean;
}

/** Created on first use, because most handlers have no point of no return. */
export class PointsOfNoReturn {
  readonly #contexts: AsyncContexts | undefined;
  readonly #running = new Set<Point>();
  /** Set during a call through the context that a point passed. */
  #caller: Point | undefined = undefined;

  constructor(contexts: AsyncContexts | undefined) {
    this.#contexts = contexts;
  }

  get isInside(): boolean {
    return this.#enclosing().length > 0;
  }

  /** Returns the running points that contain the calling code. */
  #enclosing(): Point[] {
    const innermost = [this.#caller, this.#contexts?.pointOfNoReturn() as Point | undefined];
    const points = new Set(
      innermost.flatMap((point) => (point === undefined ? [] : [point, ...point.outer])),
    );
    return [...points].filter((point) => this.#running.has(point));
  }

  async run<Output>(
    unsettled: readonly DurableOp[],
    work: (point: Point) => Promise<Output>,
  ): Promise<Output> {
    const point: Point = {
      outer: this.#enclosing(),
      otherWork: new Set(unsettled),
      isConcurrent: unsettled.some(({ isInFlight }) => isInFlight),
    };
    this.#running.add(point);
    try {
      const contexts = this.#contexts;
      return await (contexts === undefined ? work(point) : contexts.runInPoint(point, () => work(point)));
    } finally {
      this.#running.delete(point);
    }
  }

  callAs<Value>(point: Point | undefined, call: () => Value): Value {
    const caller = this.#caller;
    this.#caller = point;
    try {
      return call();
    } finally {
      this.#caller = caller;
    }
  }

  runOutside(call: () => void): void {
    this.callAs(undefined, () =>
      this.#contexts === undefined ? call() : this.#contexts.runInPoint(undefined, call),
    );
  }

  /** Call for each operation that starts. */
  add(operation: DurableOp): void {
    const enclosing = this.#enclosing();
    for (const point of this.#running) {
      if (enclosing.includes(point)) continue;
      point.otherWork.add(operation);
      point.isConcurrent ||= operation.kind !== "event request";
    }
  }

  /** Call for each use of a context that does not come from `ctx.cleanup` or `ctx.pointOfNoReturn`. */
  assertCallerIsKnown(what: string): void {
    if (this.#contexts === undefined && this.#running.size > 0)
      throw new UsageError(
        `${what} was called on the handler's ctx during a point of no return. This runtime has no AsyncLocalStorage, so the SDK cannot tell whether to protect the call. Use the context that ctx.pointOfNoReturn passes, and run nothing concurrently.`,
      );
  }
}
