import { PRODUCTION } from "../model/environment-names.ts";
import type { DbReader } from "./database.ts";

/**
 * Returns the variable rows that a deployment of the environment receives, sorted by name. Each value is encrypted for the
 * row's own `environmentId`.
 */
export async function readVariableRows(reader: DbReader, environmentId: string) {
  const own = await reader
    .selectFrom("variable")
    .selectAll()
    .where("environmentId", "=", environmentId)
    .execute();
  const inherited = await reader
    .selectFrom("environment as preview")
    .innerJoin("environment as production", "production.projectId", "preview.projectId")
    .innerJoin("previewVariable", "previewVariable.environmentId", "production.id")
    .selectAll("previewVariable")
    .where("preview.id", "=", environmentId)
    .where("preview.name", "!=", PRODUCTION)
    .execute();
  const byName = new Map([...inherited, ...own].map((row) => [row.name, row]));
  return [...byName.values()].toSorted((a, b) => (a.name < b.name ? -1 : 1));
}
