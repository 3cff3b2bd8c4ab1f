import { RefusedError, type Core } from "./core.ts";
import { newId } from "./places.ts";

/** Time in which the deletion of a project can be taken back, ms. */
export const DELETION_DELAY_MS = 3 * 24 * 3_600_000;

export interface PlannedDeletion {
  readonly project: string;
  readonly dueAt: number;
  /** It was planned already. */
  readonly isOld: boolean;
}

/** Deletes projects, some days later. */
export class Deletions {
  readonly #core: Core;

  constructor(core: Core) {
    this.#core = core;
  }

  /** Takes a project off the net at once, and deletes it later, unless somebody restores it. */
  async delete(
    project: string,
    actor: string,
    { afterMs = DELETION_DELAY_MS, reason }: { readonly afterMs?: number; readonly reason?: string } = {},
  ): Promise<PlannedDeletion> {
    const { engine, services, clock } = this.#core;
    const key = await this.#idOf(project);
    const request = { id: newId("deletion"), dueAt: clock.now() + afterMs, actor };
    const outcome = await engine.call(
      services.project.delete,
      key,
      reason === undefined ? request : { ...request, reason },
    );
    return { project, dueAt: outcome.dueAt, isOld: outcome.kind === "unchanged" };
  }

  /** Takes the deletion back. What was live is live again soon. */
  async restore(project: string, actor: string): Promise<void> {
    const { engine, services } = this.#core;
    const isRestored = await engine.call(services.project.restore, await this.#idOf(project), actor);
    if (!isRestored)
      throw new RefusedError("conflict", `${project} is not to be deleted, or it is too late.`);
  }

  async #idOf(project: string): Promise<string> {
    const row = await this.#core.database.read
      .selectFrom("project")
      .select("id")
      .where("name", "=", project)
      .executeTakeFirst();
    if (row !== undefined) return row.id;
    throw new RefusedError("not_found", `There is no project "${project}".`);
  }
}
