/** Lists the invocations that started before an in-flight limit was set. See `records/count-in-flight.ts` in the engine. */
import { pendingInFlightCounts, uncountedInFlightSlot, type Tables } from "@holdfast/engine";
import { formatLimitPattern } from "@holdfast/protocol";
import { sortCursor, type InvocationCursor } from "@holdfast/storage";

import type { Clock } from "../../base/index.ts";
import type { EngineAccess } from "./engine-access.ts";

const STATUSES = ["running", "suspended", "backing-off", "paused", "ready"];
const RETRY_MS = 1_000;
/** The longest time for which a rule change waits for its count, which then continues in the background. */
const WAIT_MS = 2_000;
const PAGE_SIZE = 100;

type Engine = Pick<EngineAccess, "tables" | "now" | "store" | "pause" | "propose" | "checkpoint">;

export class InFlightCounter {
  readonly #engine: Engine;
  readonly #clock: Pick<Clock, "after">;
  #checkedRules: Tables["limits"] | undefined;
  #counting: Promise<void> | undefined;
  #stopRetrying: (() => void) | undefined;
  #isClosed = false;

  constructor(engine: Engine, clock: Pick<Clock, "after">) {
    this.#engine = engine;
    this.#clock = clock;
  }

  get isBusy(): boolean {
    return this.#counting !== undefined;
  }

  /** Call this whenever the rules may have changed. */
  check(): void {
    const { tables } = this.#engine;
    if (this.#checkedRules === tables.limits || this.isBusy || this.#isClosed) return;
    this.#checkedRules = tables.limits;
    if (pendingInFlightCounts(tables).length === 0) return;
    this.#counting = this.#count()
      .catch(() => this.#retryLater())
      .finally(() => {
        this.#counting = undefined;
        this.check();
      });
  }

  async whenCounted(): Promise<void> {
    this.check();
    if (!this.isBusy) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const stop = this.#clock.after(WAIT_MS, resolve);
    await Promise.race([this.#counting, promise]).finally(stop);
  }

  close(): void {
    this.#isClosed = true;
    this.#stopRetrying?.();
  }

  /** An overload or a full disk can reject a record. The engine reports those conditions itself. */
  #retryLater(): void {
    if (this.#isClosed) return;
    this.#stopRetrying?.();
    this.#stopRetrying = this.#clock.after(RETRY_MS, () => {
      this.#checkedRules = undefined;
      this.check();
    });
  }

  async #count(): Promise<void> {
    const engine = this.#engine;
    const finishedVersion = engine.tables.limits.version;
    const patterns = pendingInFlightCounts(engine.tables).map(([pattern]) => pattern);
    await engine.pause();
    if (this.#isClosed) return;
    // The store must have every invocation that started before the change.
    await engine.checkpoint();
    for (const pattern of patterns) await this.#countHandler(pattern);
    if (!this.#isClosed) await engine.propose({ kind: "count-in-flight", ids: [], finishedVersion });
  }

  async #countHandler(pattern: string): Promise<void> {
    const [service = "", handler = ""] = formatLimitPattern(pattern).split("/");
    const engine = this.#engine;
    // Without an end, the search might never catch up with the new calls that queue while it runs.
    const createdBefore = engine.now() + 1;
    const query = {
      service,
      handler,
      createdBefore,
      status: STATUSES,
      order: "oldest",
      limit: PAGE_SIZE,
    } as const;
    for (let after: InvocationCursor | undefined; !this.#isClosed;) {
      const page = engine.store.findInvocations(after === undefined ? query : { ...query, after });
      const ids = page.map(({ id }) => id).filter((id) => this.#isUncounted(id));
      await (ids.length > 0 ? engine.propose({ kind: "count-in-flight", ids }) : engine.pause());
      const last = page[PAGE_SIZE - 1];
      if (last === undefined) return;
      after = sortCursor("oldest", last.id, last.columns);
    }
  }

  #isUncounted(id: string): boolean {
    const { tables } = this.#engine;
    const row = tables.invocations.get(id);
    return row !== undefined && uncountedInFlightSlot(tables, row) !== undefined;
  }
}
