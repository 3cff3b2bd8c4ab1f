import { randomBytes, randomInt } from "node:crypto";

import type { DbTransaction, DbReader } from "../database/database.ts";
import { listLinkPorts } from "../database/link-ports.ts";
import { trackPreviewCache } from "../database/preview-cache-users.ts";
import { environmentsWithProject, updateRow, insertRow, findProject } from "../database/queries.ts";
import { toDnsLabel } from "../model/dns-label.ts";
import { PRODUCTION } from "../model/environment-names.ts";
import {
  resolveEnvironmentName,
  environmentNameWarning,
  previewName,
  type PreviewEnvironmentNames,
} from "../model/preview-name.ts";
import { isInTokenScope, type ProjectScope } from "../model/token-scope.ts";
import { RefusedError, requireProjectAccess } from "./dependencies.ts";

const ID_BYTES = 6;
/**
 * The port range for links between projects. It lies below the ephemeral range, which starts at 32768, so the OS does not
 * assign these ports to other programs. Ports are chosen at random, so that two Slipway servers are unlikely to collide.
 */
const LINK_PORTS = { min: 20_000, max: 32_000 };
const HASH_BYTES = 3;

export interface DeployDestination {
  /** The application's own name. */
  readonly name: string;
  /** The source's location: a directory on this machine or a repository URL. */
  readonly origin: string;
  /**
   * The project that the user specified. If omitted, the project is selected by the application's name. An existing project
   * is used in that case only if it has been deployed from this origin before.
   */
  readonly project?: string;
  /** Default: production. */
  readonly environment?: string;
  /** The projects that the caller may use. */
  readonly scope?: ProjectScope;
  /**
   * How to interpret `environment`: as an image tag ("tag") or as the exact name of an environment ("listed"). By default,
   * it is interpreted as an `--env` value.
   */
  readonly naming?: "tag" | "listed";
}

/**
 * A destination whose origin is optional, because variables can be set before the first deployment. The first deployment
 * that uses the project's name then claims the project.
 */
type DestinationInput = Omit<DeployDestination, "origin"> & { readonly origin?: string };

export interface EnvironmentRef {
  readonly projectId: string;
  readonly project: string;
  readonly environmentId: string;
  readonly environment: string;
  readonly label: string;
}

/** Returns a deployment's environment. Creates the environment and its project if they do not exist. */
export async function ensureDeployEnvironment(
  change: DbTransaction,
  to: DestinationInput,
  at: number,
): Promise<EnvironmentRef & { readonly warnings: readonly string[] }> {
  const warnings = await projectWarnings(change, to);
  const project = await ensureProject(change, to, at);
  const { environment: input = PRODUCTION, naming } = to;
  const all = await namedEnvironments(change, project.name);
  const name =
    naming === "listed"
      ? input
      : naming === "tag"
        ? previewName(input, "tag", all)
        : resolveEnvironmentName(input, all);
  const target = await ensureEnvironment(change, project, name, at);
  if (naming === "listed") return { ...target, warnings };
  // Record the name that the user gave as the preview's `givenName`. Skip this if the caller is only setting variables and
  // used the DNS label itself, so that the variables apply to the first deployment whose name has that label.
  if (name !== PRODUCTION && (to.origin !== undefined || input !== name)) {
    await change
      .updateTable("environment")
      .set({ givenName: input })
      .where("id", "=", target.environmentId)
      .where("givenName", "is", null)
      .where("branch", "is", null)
      .execute();
  }
  const warning = environmentNameWarning(input, name, all);
  return { ...target, warnings: warning === undefined ? warnings : [...warnings, warning] };
}

/**
 * Returns a warning if the given name normalizes to an existing project's name, as "shop_api" does to "shop-api". Warns only
 * on the first deployment from each new origin.
 */
async function projectWarnings(
  reader: DbReader,
  { project, origin }: DestinationInput,
): Promise<readonly string[]> {
  if (project === undefined || origin === undefined || toDnsLabel(project) === project) return [];
  const name = toDnsLabel(project);
  const row = await findProject(reader, name);
  const origins = JSON.parse(row?.origins ?? "[]") as readonly string[];
  if (origins.length === 0 || origins.includes(origin)) return [];
  return [`"${project}" is treated as the existing project "${name}".`];
}

async function ensureEnvironment(
  change: DbTransaction,
  project: { readonly id: string; readonly name: string },
  environment: string,
  at: number,
): Promise<EnvironmentRef> {
  const known = await findEnvironment(change, project.id, environment);
  if (known !== undefined) {
    await assignPort(change, known);
    return known;
  }
  const id = newId("env");
  await insertRow(change, "environment", {
    id,
    projectId: project.id,
    name: environment,
    label: await freeLabel(
      change,
      environment === PRODUCTION ? project.name : `${project.name}-${environment}`,
    ),
    createdAt: at,
  });
  const made = await findEnvironment(change, project.id, environment);
  if (made === undefined) throw new Error(`The environment ${id} was not found after it was created.`);
  await assignPort(change, made);
  return made;
}

/** Returns the name of the environment that an `--env` value refers to. The value can also be a preview's branch or tag. */
export async function lookUpEnvironmentName(
  reader: DbReader,
  project: string,
  name: string,
): Promise<string> {
  return toDnsLabel(name) === name
    ? name
    : resolveEnvironmentName(name, await namedEnvironments(reader, project));
}

/** Returns a warning if the `--env` value `input` refers to a preview that was created for another name. */
export async function previewNameClashWarnings(
  reader: DbReader,
  input: string,
  { project, environment }: EnvironmentRef,
): Promise<readonly string[]> {
  if (environment === PRODUCTION) return [];
  return [environmentNameWarning(input, environment, await namedEnvironments(reader, project)) ?? []].flat();
}

function namedEnvironments(reader: DbReader, project: string): Promise<readonly PreviewEnvironmentNames[]> {
  return environmentsWithProject(reader)
    .select(["environment.name", "environment.branch", "environment.givenName"])
    .where("project.name", "=", project)
    .execute();
}

/** Assigns a production environment its permanent port, at which other projects' applications reach it. */
async function assignPort(
  change: DbTransaction,
  { environmentId, environment }: EnvironmentRef,
): Promise<void> {
  if (environment !== PRODUCTION) return;
  const rows = await change.selectFrom("environment").select(["id", "port"]).execute();
  if (rows.some(({ id, port }) => id === environmentId && port !== null)) return;
  const taken = new Set([...rows, ...(await listLinkPorts(change))].map(({ port }) => port));
  let port = randomInt(LINK_PORTS.min, LINK_PORTS.max);
  while (taken.has(port)) port += 1;
  await updateRow(change, "environment", environmentId, { port });
}

async function ensureProject(change: DbTransaction, to: DestinationInput, at: number) {
  const { origin } = to;
  const name = toDnsLabel(to.project ?? to.name);
  requireProjectAccess(to.scope, name);
  const known = await findProject(change, name);
  if (known === undefined) {
    const id = newId("project");
    // Look for an earlier project from the same origin, because the application may have been renamed by accident. Skip this
    // if the user specified the project name.
    const earlierId =
      to.project === undefined && origin !== undefined ? await findByOrigin(change, origin) : null;
    const origins = JSON.stringify(origin === undefined ? [] : [origin]);
    const row = { id, name, origins, createdAt: at, deletionId: null, earlierId };
    await insertRow(change, "project", row);
    await trackPreviewCache(change, id);
    return { id, name };
  }
  if (known.deletionId !== null) {
    throw new RefusedError(
      "conflict",
      `The project ${name} is scheduled for deletion. Restore it first: restore ${name}`,
    );
  }
  const origins = JSON.parse(known.origins) as readonly string[];
  if (origin === undefined || origins.includes(origin)) return known;
  if (to.project === undefined && origins.length > 0) {
    throw new RefusedError(
      "name_taken",
      `The project ${name} already exists and was deployed from ${origins.join(", ")}. To deploy ${origin} to it, ` +
        `use --project ${name}. To create a new project, use --project another-name`,
    );
  }
  await updateRow(change, "project", known.id, { origins: JSON.stringify([...origins, origin]) });
  return known;
}

/** Returns the newest project that was deployed from `origin`. */
async function findByOrigin(reader: DbReader, origin: string): Promise<string | null> {
  const rows = await reader
    .selectFrom("project")
    .select(["id", "origins"])
    .orderBy("createdAt", "desc")
    .execute();
  const found = rows.find(({ origins }) => (JSON.parse(origins) as readonly string[]).includes(origin));
  return found?.id ?? null;
}

async function findEnvironment(
  reader: DbReader,
  projectId: string,
  name: string,
): Promise<EnvironmentRef | undefined> {
  const row = await environmentsWithProject(reader)
    .select(["environment.id", "environment.name", "environment.label", "project.name as project"])
    .where("environment.projectId", "=", projectId)
    .where("environment.name", "=", name)
    .executeTakeFirst();
  if (row === undefined) return undefined;
  const { id: environmentId, name: environment, label, project } = row;
  return { projectId, project, environmentId, environment, label };
}

/** Returns an existing environment. If no project is given, uses the only project. */
export async function findExistingEnvironment(
  reader: DbReader,
  project?: string,
  environment = PRODUCTION,
  scope?: ProjectScope,
): Promise<EnvironmentRef> {
  const all = await reader.selectFrom("project").select(["id", "name"]).orderBy("name").execute();
  const projects = all.filter(({ name }) => isInTokenScope(scope, name));
  const names = projects.map(({ name }) => name).join(", ");
  if (projects.length === 0) throw new RefusedError("not_found", "Nothing has been deployed.");
  if (project === undefined && projects.length > 1)
    throw new RefusedError("invalid", `Specify a project. Available projects: ${names}.`);
  const found = project === undefined ? projects[0] : projects.find(({ name }) => name === project);
  if (found === undefined) {
    throw new RefusedError("not_found", `There is no project "${project}". Available projects: ${names}.`);
  }
  const target = await findEnvironment(reader, found.id, environment);
  if (target !== undefined) return target;
  throw new RefusedError("not_found", `${found.name} has no environment "${environment}".`);
}

/**
 * Returns an unused host label. Labels can collide: "shop-next" may be one project's production and another project's
 * preview.
 */
async function freeLabel(change: DbTransaction, name: string): Promise<string> {
  const label = toDnsLabel(name);
  const taken = await change
    .selectFrom("environment")
    .select("id")
    .where("label", "=", label)
    // Also check deployment IDs, because each deployment uses its ID as a host label.
    .union(change.selectFrom("deployment").select("id").where("id", "=", label))
    .executeTakeFirst();
  return taken === undefined ? label : toDnsLabel(`${name}-${randomBytes(HASH_BYTES).toString("hex")}`);
}

export function newId(kind: string): string {
  return `${kind}_${randomBytes(ID_BYTES).toString("hex")}`;
}
