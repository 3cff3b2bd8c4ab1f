/** Lists what a start without `--pause-automation` activates. The rows may have an older schema, and are not migrated. */

import { join } from "node:path";

import { SELECT_PASSIVE_RECORD } from "../../database/restore-records.ts";
import { PRODUCTION } from "../../model/environment-names.ts";
import type { GitConnection } from "../../model/git-connection.ts";
import { parseRunPlan } from "../../model/run-plan.ts";
import { SLIPWAY_DB } from "../database/database-location.ts";
import { openSqliteReadSnapshot } from "./sqlite-copy.ts";

export type SelectRows = (text: string) => Promise<ReadonlyArray<Readonly<Record<string, unknown>>>>;

export interface StoredAutomation {
  readonly repositories: readonly string[];
  readonly schedules: ReadonlyArray<{
    readonly project: string;
    readonly environment: string;
    readonly name: string;
    readonly cron: string;
  }>;
}

/** These features are newer than this migration. */
const MIGRATION = "SELECT name FROM kysely_migration WHERE name = '0016-named-records'";
const CONNECTIONS = "SELECT value FROM named_record WHERE name LIKE 'git-connection/%'";
const LIVE_PLANS =
  "SELECT p.name AS project, e.name AS environment, d.plan FROM environment e " +
  "JOIN project p ON p.id = e.project_id JOIN deployment d ON d.id = e.live_id " +
  "WHERE e.is_stopped = 0 AND p.deletion_id IS NULL AND d.plan IS NOT NULL ORDER BY 1, 2";

export async function readStoredAutomation(select: SelectRows): Promise<StoredAutomation> {
  if ((await select(MIGRATION)).length === 0) return { repositories: [], schedules: [] };
  const urls = (await select(CONNECTIONS)).map(
    ({ value }) => (JSON.parse(String(value)) as GitConnection).url,
  );
  const schedules = (await select(LIVE_PLANS)).flatMap((row) => {
    const [project, environment] = [String(row["project"]), String(row["environment"])];
    return (parseRunPlan(String(row["plan"]))?.settings.schedules ?? [])
      .filter(({ previews }) => previews || environment === PRODUCTION)
      .map(({ name, cron }) => ({ project, environment, name, cron }));
  });
  return { repositories: urls.toSorted(), schedules };
}

export async function isStoredDataPassive(select: SelectRows): Promise<boolean> {
  return (await select(MIGRATION)).length > 0 && (await select(SELECT_PASSIVE_RECORD)).length > 0;
}

export async function readRestoredAutomation(directory: string): Promise<StoredAutomation> {
  using file = openSqliteReadSnapshot(join(directory, SLIPWAY_DB));
  return await readStoredAutomation((text) => Promise.resolve(file.prepare(text).all()));
}

export function automationHeading(isPaused: boolean): string {
  return isPaused
    ? "--pause-automation would keep these inactive"
    : "A start would activate these, so start a staging copy with --pause-automation";
}

/** The lines are not escaped. */
export function automationLines({ repositories, schedules }: StoredAutomation): readonly string[] {
  return [
    ...repositories.map((url) => `repository ${url}`),
    ...schedules.map(
      ({ project, environment, name, cron }) => `schedule ${name} of ${project} ${environment}: ${cron}`,
    ),
  ];
}
