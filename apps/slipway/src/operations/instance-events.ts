import { addProjectEvent } from "../database/event-log.ts";
import { deploymentsWithEnvironment } from "../database/queries.ts";
import type { OperationDeps } from "./dependencies.ts";

/** Changes within this time are combined into one event per deployment. */
const BATCH_MS = 200;

/** Appends events when instances start, become healthy or exit, so that the dashboard and the CLI can update. */
export class InstanceEventRecorder {
  readonly #deps: Pick<OperationDeps, "database" | "clock" | "regions">;
  readonly #onWarning: (message: string) => void;
  readonly #leave: ReadonlyArray<() => void>;
  /** The last recorded instance state of each deployment. */
  #recorded: ReadonlyMap<string, string>;
  #timer: NodeJS.Timeout | undefined;
  #lock: Promise<void> = Promise.resolve();

  constructor(
    deps: Pick<OperationDeps, "database" | "clock" | "regions">,
    onWarning: (message: string) => void,
  ) {
    this.#deps = deps;
    this.#onWarning = onWarning;
    this.#recorded = this.#snapshot();
    this.#leave = deps.regions.map((region) =>
      region.onChange(() => {
        this.#timer ??= setTimeout(() => this.#recordChanges(), BATCH_MS).unref();
      }),
    );
  }

  async close(): Promise<void> {
    for (const leave of this.#leave) leave();
    clearTimeout(this.#timer);
    await this.#lock;
  }

  #snapshot(): ReadonlyMap<string, string> {
    const found = new Map<string, string>();
    for (const region of this.#deps.regions) {
      for (const { deployment, worker, index, status, restarts, trouble } of region.list()) {
        const before = found.get(deployment) ?? "";
        found.set(
          deployment,
          `${before}${region.name} ${worker} ${index} ${status} ${restarts} ${trouble?.kind};`,
        );
      }
      for (const [deployment, notes] of region.notes?.() ?? [])
        found.set(deployment, `${found.get(deployment) ?? ""}${notes.join(" ")}`);
    }
    return found;
  }

  #recordChanges(): void {
    this.#timer = undefined;
    const before = this.#recorded;
    const now = this.#snapshot();
    this.#recorded = now;
    const changed = [...new Set([...before.keys(), ...now.keys()])].filter(
      (deployment) => before.get(deployment) !== now.get(deployment),
    );
    this.#lock = this.#lock
      .then(() => this.#append(changed))
      .catch((error: unknown) => this.#onWarning(`Failed to record instance changes: ${String(error)}`));
  }

  async #append(deployments: readonly string[]): Promise<void> {
    const { database, clock } = this.#deps;
    if (deployments.length === 0) return;
    await database.change(async (change) => {
      const rows = await deploymentsWithEnvironment(change)
        .select(["deployment.id as deploymentId", "deployment.environmentId", "environment.projectId"])
        .where("deployment.id", "in", deployments)
        .execute();
      for (const row of rows)
        await addProjectEvent(change, { at: clock.now(), ...row, kind: "instances", detail: {} });
    });
  }
}
