/** Tags and images of Slipway's own registry. They are rows: a deployment names the image that it was pushed or built as. */

import type { DeploymentSource } from "../model/deployment-source.ts";
import { DIGEST, storedImageName } from "../model/image-name.ts";
import { parsePlan } from "../model/plan.ts";
import type { Reader } from "./database.ts";

/** The digest of each tag: that of its newest push, whatever became of it. */
export async function tagsOf(reader: Reader, project: string): Promise<ReadonlyMap<string, string>> {
  const rows = await reader
    .selectFrom("deployment")
    .innerJoin("environment", "environment.id", "deployment.environmentId")
    .innerJoin("project", "project.id", "environment.projectId")
    .select("deployment.source")
    .where("project.name", "=", project)
    .orderBy("deployment.number")
    .execute();
  return new Map(
    rows.flatMap((row) => {
      const source = JSON.parse(row.source) as DeploymentSource;
      const isPushed = source.kind === "image" && source.tag !== undefined;
      return isPushed ? [[source.tag, storedImageName(source.image).reference] as const] : [];
    }),
  );
}

/** Digests of the manifests that deployments need, to run or to be deployed again. Default: of all projects. */
export async function imagesInUse(reader: Reader, project?: string): Promise<ReadonlySet<string>> {
  const all = reader
    .selectFrom("deployment")
    .innerJoin("environment", "environment.id", "deployment.environmentId")
    .innerJoin("project", "project.id", "environment.projectId")
    .select(["deployment.source", "deployment.plan"]);
  const rows = await (project === undefined ? all : all.where("project.name", "=", project)).execute();
  const names = rows.flatMap((row) => {
    const source = JSON.parse(row.source) as DeploymentSource;
    return [source.kind === "image" ? source.image : undefined, parsePlan(row.plan)?.image];
  });
  return new Set(
    names
      .flatMap((name) => (name === undefined ? [] : [storedImageName(name)]))
      .filter(({ registry, reference }) => registry === undefined && DIGEST.test(reference))
      .map(({ reference }) => reference),
  );
}
