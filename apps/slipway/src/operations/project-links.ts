/** Prepares the links of a new deployment, and reports where the links of existing deployments lead. */

import type { DbTransaction } from "../database/database.ts";
import { listGitLinks } from "../database/git-connections.ts";
import { readLinkRoutes } from "../database/link-routes.ts";
import { readProductionPorts, readProjectLinks, reserveLinkPorts } from "../database/project-links.ts";
import { readVariableRows } from "../database/variables.ts";
import { PRODUCTION } from "../model/environment-names.ts";
import { linkUrl, projectUrlVariable, type LinkView } from "../model/project-links.ts";
import { isInTokenScope, type ProjectScope } from "../model/token-scope.ts";
import { isPortFree } from "../network/free-port.ts";
import { decryptVariables } from "../workflows/desired-state.ts";
import { RefusedError, type OperationDeps } from "./dependencies.ts";
import type { EnvironmentRef } from "./deploy-destinations.ts";

export interface DeploymentLinks {
  /** The links to other projects that the caller can see. Absent in production, whose links all lead to production. */
  readonly links?: readonly LinkView[];
}

type Deps = Pick<OperationDeps, "database" | "secrets">;

/**
 * Reserves the ports of the environment's links, and returns warnings about those that reach production. The warnings name no
 * other project, because they are stored, and a token that is limited to this project can read them.
 */
export async function prepareLinks(
  change: DbTransaction,
  { projectId, project, environmentId, environment }: EnvironmentRef,
): Promise<readonly string[]> {
  if (environment === PRODUCTION) return [];
  if (!(await reserveLinkPorts(change, environmentId, isPortFree)))
    throw new RefusedError(
      "conflict",
      "All ports for links between previews are in use. Delete unused previews.",
    );
  const overridden = new Set((await readVariableRows(change, environmentId)).map(({ name }) => name));
  const links = (await readProjectLinks(change, environmentId)).filter(
    (link) => link.projectId !== projectId && !overridden.has(link.variable),
  );
  const watching = new Set(
    (await listGitLinks(change)).flatMap((link) => (link.watch.length > 0 ? link.projectId : [])),
  );
  const count = links.filter(({ target }) => target === undefined).length;
  const mayBeSkipped = links.some(
    ({ projectId: id, target, reserved }) =>
      target?.kind === "pull-request" &&
      target.allowsProduction &&
      reserved?.hadPreview !== true &&
      watching.has(id),
  );
  const facts = [
    ...(count === 0
      ? []
      : [
          count === 1
            ? "1 link to another project reaches production."
            : `${count} links to other projects reach production.`,
        ]),
    ...(mayBeSkipped
      ? ["A link reaches production while the pull request changes none of that project's watched paths."]
      : []),
  ];
  if (facts.length === 0) return [];
  return [
    `${facts.join(" ")} To prevent that in future deployments, run: slipway configure ${project} --links by-name`,
  ];
}

const CACHED_SNAPSHOTS_MAX = 10_000;
/** The variables that may be links, by deployment ID. Nearly every command lists all environments, and decryption is slow. */
const caches = new WeakMap<Deps["secrets"], Map<string, readonly (readonly [string, string])[]>>();

interface VariableSnapshot {
  readonly id: string;
  readonly project: string;
  readonly environment: string;
  readonly environmentId: string;
  readonly variables: string;
}

/** Returns the links by deployment ID. They are read from the deployments' variables, so this works for those of any release. */
export async function readDeploymentLinks(
  { database, secrets }: Deps,
  deployments: readonly VariableSnapshot[],
  scope: ProjectScope,
): Promise<ReadonlyMap<string, DeploymentLinks>> {
  const previews = deployments.filter(({ environment }) => environment !== PRODUCTION);
  if (previews.length === 0) return new Map();
  const targets = [
    ...(await readProductionPorts(database.read)).map((row) => ({
      ...row,
      environment: { name: PRODUCTION },
    })),
    ...(await readLinkRoutes(database.read)),
  ];
  const byUrl = new Map(targets.map((target) => [linkUrl(target.port ?? 0), target]));
  return new Map(
    previews.map((deployment) => {
      const links = urlVariables(secrets, deployment).flatMap(([variable, url]) => {
        const { project = "", environment } = byUrl.get(url) ?? {};
        const isListed = variable === projectUrlVariable(project) && isInTokenScope(scope, project);
        return isListed ? [{ variable, project, ...(environment && { environment: environment.name }) }] : [];
      });
      return [deployment.id, links.length === 0 ? {} : { links }];
    }),
  );
}

function urlVariables(
  secrets: Deps["secrets"],
  { id, variables, environmentId }: VariableSnapshot,
): readonly (readonly [string, string])[] {
  const cache = caches.get(secrets) ?? new Map<string, readonly (readonly [string, string])[]>();
  caches.set(secrets, cache);
  if (cache.size > CACHED_SNAPSHOTS_MAX) cache.clear();
  try {
    const found =
      cache.get(id) ??
      Object.entries(decryptVariables(secrets, variables, environmentId)).filter(
        ([, value]) => value === linkUrl(Number(value.split(":").at(-1))),
      );
    cache.set(id, found);
    return found;
  } catch {
    return []; // The encryption key is missing. Operations that need the variables report that.
  }
}
