/**
 * Keeps the database's schema in step with the data format that the replicas write, during one term.
 *
 * Crash argument: a migration starts only after the switch is durable in the shared log, when no older replica can lead anymore. It
 * runs on the leader's fenced connection. If the leader dies first or halfway, the next leader finds it missing, and starts it over.
 */

import { setTimeout as sleep } from "node:timers/promises";

import { HoldfastError, type EmbeddedCluster } from "@holdfast/server";

import { recordAudit } from "../../database/audit.ts";
import { migrationsOfFormat } from "../../database/migrations.ts";
import { errorSummary } from "../../model/error-messages.ts";
import type { DataFormatStatus } from "../../model/replica-status.ts";
import { RefusedError, type OperationDeps } from "../../operations/dependencies.ts";

/** The engine has no event for the switch. */
const POLL_MS = 1_000;
/** A failing migration blocks other statements while it runs, so it is retried less often. */
const RETRY_MS = 30_000;

export interface ReplicaUpgradeDeps extends Pick<OperationDeps, "database" | "clock"> {
  readonly cluster: EmbeddedCluster;
  readonly onWarning: (message: string) => void;
}

export class ReplicaUpgrade {
  readonly #deps: ReplicaUpgradeDeps;
  #migrating: Promise<void> = Promise.resolve();
  /** Why the last migration attempt failed, as a sentence fragment. */
  #failure: string | undefined = undefined;

  constructor(deps: ReplicaUpgradeDeps) {
    this.#deps = deps;
  }

  get status(): DataFormatStatus {
    const { format, pendingUpgrade } = this.#deps.cluster;
    const reason = this.#failure ?? "the database is being migrated";
    const upgrade =
      pendingUpgrade ?? (this.#isMigrated(format) ? undefined : { format, reason, olderServers: [] });
    return upgrade === undefined ? { format } : { format, upgrade };
  }

  /** Applies the migrations that are due, and then watches for a switch until `signal` aborts. */
  async start(signal: AbortSignal): Promise<void> {
    await this.#migrate();
    void this.#watch(signal);
  }

  /** Switches without the wait, and migrates. Does nothing if both have happened. */
  async finish(actor: string): Promise<DataFormatStatus> {
    const { cluster, database, clock } = this.#deps;
    const from = cluster.format;
    await cluster.finishUpgrade().catch((error: unknown) => {
      if (!(error instanceof HoldfastError && error.code === "upgrade-blocked")) throw error;
      const hint = "Upgrade or stop every older replica, and retry when the status no longer lists it.";
      throw new RefusedError("upgrade_blocked", `${error.message}.`, hint);
    });
    if (cluster.format > from) {
      const detail = { from, to: cluster.format };
      const entry = { at: clock.now(), actor, action: "finish upgrade", target: "all data", detail };
      await database.change((change) => recordAudit(change, entry));
    }
    await this.#migrate();
    if (this.#failure !== undefined)
      throw new RefusedError(
        "upgrade_unfinished",
        `The replicas write data format ${cluster.format}, but ${this.#failure}.`,
        "Fix the cause. Slipway retries the migration automatically.",
      );
    return this.status;
  }

  async #watch(signal: AbortSignal): Promise<void> {
    for (;;) {
      await sleep(this.#failure === undefined ? POLL_MS : RETRY_MS, undefined, { ref: false });
      if (signal.aborted) return;
      await this.#migrate();
    }
  }

  #isMigrated(format: number): boolean {
    return migrationsOfFormat(format).every((name) => this.#deps.database.hasMigration(name));
  }

  /** Never rejects. Everything else works on the older schema, so a failure does not end the term. */
  #migrate(): Promise<void> {
    const { cluster, database, onWarning } = this.#deps;
    const attempt = async (): Promise<void> => {
      const { format } = cluster;
      if (this.#isMigrated(format)) return;
      try {
        // The leader can see a record before the log has it.
        await cluster.confirmLeadership();
        await database.migrate(migrationsOfFormat(format));
        this.#failure = undefined;
      } catch (error) {
        const failure = `the database migration failed (${errorSummary(error)})`;
        if (failure !== this.#failure)
          onWarning(`The upgrade is unfinished, and will be retried: ${failure}.`);
        this.#failure = failure;
      }
    };
    return (this.#migrating = this.#migrating.then(attempt));
  }
}
