import type { Reader } from "./database.ts";

/** Returns the variables that give an application the URLs of other projects, such as SHOP_API_URL for the project shop-api. */
export async function linksFor(
  reader: Reader,
  environmentId: string,
): Promise<readonly (readonly [name: string, url: string])[]> {
  const rows = await reader
    .selectFrom("environment")
    .innerJoin("project", "project.id", "environment.projectId")
    .select(["project.name", "environment.port"])
    .where("environment.id", "!=", environmentId)
    .where("environment.port", "is not", null)
    .where("project.deletionId", "is", null)
    .orderBy("project.name")
    .execute();
  return rows.map(({ name, port }) => [linkName(name), `http://127.0.0.1:${port}`]);
}

export function linkName(project: string): string {
  return `${project.toUpperCase().replaceAll("-", "_")}_URL`;
}
