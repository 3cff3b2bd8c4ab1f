import type { BuildVariables } from "../model/build-record.ts";
import { PRODUCTION } from "../model/environment-names.ts";
import type { SecretCipher } from "../model/interfaces/secret-cipher.ts";
import type { DbReader } from "./database.ts";
import { readProjectLinks } from "./project-links.ts";

/**
 * Returns the variable rows that a deployment of the environment receives, sorted by name. Each value is encrypted for the
 * row's own `environmentId`.
 */
export async function readVariableRows(reader: DbReader, environmentId: string) {
  return (await readVariableRowsByEnvironment(reader, [environmentId])).get(environmentId) ?? [];
}

/** Like `readVariableRows`, with two queries for any number of environments. */
export async function readVariableRowsByEnvironment(reader: DbReader, environmentIds: readonly string[]) {
  const ids = ["", ...environmentIds]; // MySQL rejects an empty list.
  const own = await reader
    .selectFrom("variable")
    .selectAll()
    .select("environmentId as receiver")
    .where("environmentId", "in", ids)
    .execute();
  const inherited = await reader
    .selectFrom("environment as preview")
    .innerJoin("environment as production", "production.projectId", "preview.projectId")
    .innerJoin("previewVariable", "previewVariable.environmentId", "production.id")
    .selectAll("previewVariable")
    .select("preview.id as receiver")
    .where("preview.id", "in", ids)
    .where("preview.name", "!=", PRODUCTION)
    .execute();
  const groups = Map.groupBy([...inherited, ...own], ({ receiver }) => receiver);
  return new Map(
    [...groups].map(([id, rows]) => {
      const byName = new Map(rows.map((row) => [row.name, row]));
      return [id, [...byName.values()].toSorted((a, b) => (a.name < b.name ? -1 : 1))];
    }),
  );
}

/** Returns the decrypted variables that a new deployment of the environment receives. */
export async function readCurrentVariables(
  reader: DbReader,
  secrets: SecretCipher,
  environmentId: string,
): Promise<BuildVariables> {
  const rows = await readVariableRows(reader, environmentId);
  const all = await readProjectLinks(reader, environmentId);
  const urls = all.map(({ variable, url }) => [variable, url] as const);
  const own = rows.map((row) => [row.name, secrets.open(row.value, row.environmentId)] as const);
  const variables = Object.fromEntries([...urls, ...own]);
  const links = urls.filter(([name, url]) => variables[name] === url).map(([name]) => name);
  const plain = rows.filter(({ isSecret }) => isSecret === 0).map(({ name }) => name);
  const previewLinks = all.filter(({ target }) => target !== undefined).map(({ variable }) => variable);
  return { variables, links, previewLinks, plain: [...links, ...plain] };
}
