/**
 * Gives each connection a Holdfast schedule that calls its repository object. By default, a schedule skips occurrences while its
 * previous run is in flight, so an outage builds no backlog.
 *
 * Crash argument: the schedules follow from the connections' records, and every start derives them again. A schedule whose
 * connection is gone is deleted by its next run.
 */

import { HoldfastError, type Holdfast } from "@holdfast/server";

import {
  listGitConnections,
  readGitConnection,
  readGitProblem,
  setGitProblem,
} from "../../database/git-connections.ts";
import { errorSummary } from "../../model/error-messages.ts";
import type { WorkflowDeps } from "../../workflows/dependencies.ts";
import { withEngineRetry } from "../../workflows/engine-retry.ts";
import { SYNC_HINT_OPTIONS, syncRepositoryHandlerRef } from "../../workflows/handler-references.ts";

interface PollingDeps extends Pick<WorkflowDeps, "database" | "clock" | "isAutomationPaused"> {
  readonly engine: Pick<Holdfast, "schedules" | "send">;
}

export class GitPolling {
  readonly #deps: PollingDeps;
  readonly #intervalMs: number;
  readonly #onWarning: (message: string) => void;
  /** The connections whose schedule could not be updated. */
  readonly #failed = new Set<string>();

  constructor(deps: PollingDeps, intervalMs: number, onWarning: (message: string) => void) {
    this.#deps = deps;
    this.#intervalMs = intervalMs;
    this.#onWarning = onWarning;
  }

  async start(): Promise<void> {
    for (const { id } of await listGitConnections(this.#deps.database.read)) await this.refresh(id);
  }

  /** Updates a connection's schedule, and requests a sync. It does not wait for the provider. */
  async refresh(connection: string): Promise<void> {
    await this.#attempt(connection, () => withEngineRetry(this.#deps.clock, () => this.#apply(connection)));
  }

  /** Repeats each failed update once. Call this periodically. */
  async retryFailed(): Promise<void> {
    for (const connection of Array.from(this.#failed))
      await this.#attempt(connection, () => this.#apply(connection));
  }

  async #attempt(connection: string, update: () => Promise<void>): Promise<void> {
    const isRetry = this.#failed.delete(connection);
    try {
      await update();
      await this.#report(connection, undefined);
    } catch (error) {
      this.#failed.add(connection);
      const cause = errorSummary(error);
      if (!isRetry) this.#onWarning(`Could not schedule the polling of ${connection}: ${cause}`);
      // If the database is unavailable too, the next attempt records the problem.
      await this.#report(connection, `Could not schedule the polling: ${cause}`).catch(() => undefined);
    }
  }

  async #report(connection: string, message: string | undefined): Promise<void> {
    const { database, clock } = this.#deps;
    if ((await readGitProblem(database.read, connection, "polling"))?.message === message) return;
    const problem = message === undefined ? undefined : ({ kind: "polling_failed", message } as const);
    await database.change((change) => setGitProblem(change, connection, "polling", problem, clock.now()));
  }

  async #apply(connection: string): Promise<void> {
    const { database, engine, isAutomationPaused } = this.#deps;
    const name = `git-poll.${connection}`;
    if (isAutomationPaused === true || (await readGitConnection(database.read, connection)) === undefined) {
      await engine.schedules.purge(name);
      return;
    }
    const create = (): Promise<unknown> =>
      engine.schedules.create(name, syncRepositoryHandlerRef, {
        every: `${this.#intervalMs}ms`,
        key: connection,
      });
    await create().catch(async (error: unknown) => {
      if (!(error instanceof HoldfastError) || error.code !== "schedule-exists") throw error;
      // The interval has changed. `update` would warn about an additional run, which is harmless for a poll.
      await engine.schedules.purge(name);
      await create();
    });
    await engine.send(syncRepositoryHandlerRef, connection, undefined, SYNC_HINT_OPTIONS);
  }
}
