import { recordAudit } from "../database/audit.ts";
import { readProjectSettings, saveProjectSettings } from "../database/project-settings.ts";
import { findProject } from "../database/queries.ts";
import { toDnsLabel } from "../model/dns-label.ts";
import type { ProjectSettings } from "../model/project-settings.ts";
import { RefusedError, type OperationDeps } from "./dependencies.ts";
import { ensureDeployEnvironment } from "./deploy-destinations.ts";
import { acceptOnce } from "./idempotent-request.ts";

export interface ProjectSettingsChange extends ProjectSettings {
  /** True if nothing has been deployed to the project, which may mean that its name was mistyped. */
  readonly isNewProject: boolean;
}

export class ProjectSettingsOperations {
  readonly #deps: OperationDeps;

  constructor(deps: OperationDeps) {
    this.#deps = deps;
  }

  async read(project: string): Promise<ProjectSettings> {
    const { read } = this.#deps.database;
    const row = await findProject(read, toDnsLabel(project));
    if (row === undefined) throw new RefusedError("not_found", `There is no project "${project}".`);
    return readProjectSettings(read, row.id);
  }

  /** Changes the given settings. Creates the project if needed, so that its first deployment gets them. */
  change(
    project: string,
    requested: Partial<ProjectSettings>,
    actor: string,
  ): Promise<ProjectSettingsChange> {
    const { database, clock } = this.#deps;
    return acceptOnce(database, async (change) => {
      const at = clock.now();
      const { projectId, project: target } = await ensureDeployEnvironment(
        change,
        { name: project, project },
        at,
      );
      const settings = { ...(await readProjectSettings(change, projectId)), ...requested };
      await saveProjectSettings(change, projectId, settings);
      await recordAudit(change, { at, actor, action: "configure", target, detail: requested });
      const used = await change
        .selectFrom("environment")
        .select("id")
        .where("projectId", "=", projectId)
        .where("latestNumber", ">", 0)
        .executeTakeFirst();
      return { ...settings, isNewProject: used === undefined };
    });
  }
}
