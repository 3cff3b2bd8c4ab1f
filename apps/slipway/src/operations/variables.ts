import { recordAudit } from "../database/audit.ts";
import type { DbTransaction, DbReader } from "../database/database.ts";
import { readEnvironmentPlan } from "../database/environment-state.ts";
import { addProjectEvent } from "../database/event-log.ts";
import { listGitHeads } from "../database/git-heads.ts";
import { findDbRow, insertRow } from "../database/queries.ts";
import { readVariableRows } from "../database/variables.ts";
import type { DeploymentSource } from "../model/deployment-source.ts";
import { toDnsLabel } from "../model/dns-label.ts";
import { EnvFileError, VARIABLE_NAME_RULE, RESERVED_VARIABLES, parseEnvFile } from "../model/env-file.ts";
import { ALL_PREVIEWS_ENVIRONMENT_NAME, PRODUCTION } from "../model/environment-names.ts";
import type { ProjectScope } from "../model/token-scope.ts";
import { RefusedError, type OperationDeps } from "./dependencies.ts";
import {
  ensureDeployEnvironment,
  lookUpEnvironmentName,
  findExistingEnvironment,
  previewNameClashWarnings,
  type EnvironmentRef,
} from "./deploy-destinations.ts";
import { acceptOnce } from "./idempotent-request.ts";
import { readOutdatedVariablesOf, type OutdatedVariables } from "./outdated-variables.ts";
import { suggestVariableCommands, type SuggestedCommand } from "./variable-advice.ts";

/** Identifies the owner of variables by name. The environment may be `ALL_PREVIEWS_ENVIRONMENT_NAME`. */
export interface EnvVarOwner {
  readonly project: string;
  readonly environment: string;
  /** The projects that an error message may suggest. */
  readonly scope?: ProjectScope;
}

interface VariableLocation extends EnvironmentRef {
  readonly table: "variable" | "previewVariable";
}

export interface EnvVarView {
  readonly name: string;
  /** The value. Absent for a secret, which is never shown again. */
  readonly value?: string;
  readonly isSecret: boolean;
  readonly changedAt: number;
  /** True if a preview inherits the variable from those set for all previews. */
  readonly isInherited?: true;
}

export interface NewEnvVar {
  readonly name: string;
  readonly value: string;
  readonly isSecret: boolean;
}

/** Describes which variables changed and when the change takes effect. */
export interface EnvVarChangeResult {
  readonly changed: readonly string[];
  readonly note: string;
  readonly suggestions?: readonly SuggestedCommand[];
}

export interface EnvVarPrecondition {
  /** If set, the request is rejected if a variable that it names has changed after this time, in epoch milliseconds. */
  readonly ifUnchangedSince?: number;
}

const NAME = /^[A-Za-z_][A-Za-z0-9_]*$/;
const NAME_CHARACTERS_MAX = 191;
/** The maximum size of a value. It follows from Linux's size limit for one environment variable. */
const VALUE_BYTES_MAX = 128 * 1024 - NAME_CHARACTERS_MAX - 2;
/**
 * Matches the variable names that are safe to quote in messages. Any other text may be a secret value that was passed in
 * place of a name.
 */
const QUOTABLE = /^[\w .-]{0,24}$/;

const NOTE = "The change applies to the next deployment. Running deployments are not affected.";
const NOTE_UNCHANGED = "Nothing has changed.";

/** Manages the variables of environments. They are encrypted at rest, and each deployment gets a snapshot when it starts. */
export class EnvVarOperations {
  readonly #deps: OperationDeps;

  constructor(deps: OperationDeps) {
    this.#deps = deps;
  }

  async list(owner: EnvVarOwner): Promise<readonly EnvVarView[]> {
    const { database, secrets } = this.#deps;
    const location = await findLocation(database.read, owner);
    const rows = await (location.table === "variable"
      ? readVariableRows(database.read, location.environmentId)
      : selectRows(database.read, location));
    return rows.map(({ environmentId, name, value, isSecret, changedAt }) => ({
      name,
      isSecret: isSecret === 1,
      changedAt,
      ...(isSecret === 1 ? {} : { value: secrets.open(value, environmentId) }),
      ...(environmentId === location.environmentId ? {} : { isInherited: true }),
    }));
  }

  /** Returns the outdated variables of the owner's live version. */
  async outdated(owner: EnvVarOwner): Promise<OutdatedVariables> {
    const { read } = this.#deps.database;
    const { table, environmentId } = await findLocation(read, owner);
    if (table !== "variable") return {};
    return readOutdatedVariablesOf(this.#deps, (await readEnvironmentPlan(read, environmentId)).live);
  }

  /**
   * Sets variables atomically. Creates the project and the environment if needed, so that their first deployment gets the
   * variables. With `within`, it joins that transaction.
   */
  async set(
    owner: EnvVarOwner,
    requested: readonly NewEnvVar[],
    actor: string,
    guard: EnvVarPrecondition = {},
    within?: DbTransaction,
  ): Promise<EnvVarChangeResult> {
    for (const variable of requested) check(variable);
    const { database, clock } = this.#deps;
    const accept = async (change: DbTransaction): Promise<EnvVarChangeResult> => {
      const { project } = owner;
      const { table, environment } = chooseTable(owner);
      const target = await ensureDeployEnvironment(
        change,
        { name: project, project, environment },
        clock.now(),
      );
      const location = { ...target, table };
      await requireUnchanged(change, location, requested, guard);
      const changed: string[] = [];
      for (const variable of requested)
        if (await this.#setOne(change, location, variable)) changed.push(variable.name);
      const done = await this.#record(change, location, changed, { actor, action: "variable set" });
      return withNotes(done, [
        ...target.warnings,
        ...(await noteIfUnused(change, location)),
        ...(await noteIfPullRequestBranch(change, target, environment)),
      ]);
    };
    return within === undefined ? acceptOnce(database, accept) : accept(within);
  }

  /**
   * Imports the text of a `.env` file. Skips the variables that Slipway sets itself, because most such files have a PORT for
   * local development.
   */
  async import(
    owner: EnvVarOwner,
    file: string,
    {
      isSecret,
      actor,
      ...guard
    }: EnvVarPrecondition & { readonly isSecret: boolean; readonly actor: string },
    within?: DbTransaction,
  ): Promise<EnvVarChangeResult> {
    const all = [...readFile(file)].map(([name, value]) => ({ name, value, isSecret }));
    if (all.length === 0) throw new RefusedError("invalid", "The file contains no NAME=value lines.");
    const requested = all.filter(({ name }) => !RESERVED_VARIABLES.includes(name));
    const own = all.filter(({ name }) => RESERVED_VARIABLES.includes(name));
    const referring = requested.filter(({ value }) => /\$\{(?:\{\s*)?\w[^}]*\}/.test(value));
    return withNotes(await this.set(owner, requested, actor, guard, within), [
      ...formatNote(own, "Skipped, because Slipway sets them for each instance"),
      ...formatNote(referring, "Imported literally, without expanding ${…}"),
    ]);
  }

  async remove(
    owner: EnvVarOwner,
    name: string,
    actor: string,
    guard: EnvVarPrecondition = {},
  ): Promise<EnvVarChangeResult> {
    return acceptOnce(this.#deps.database, async (change) => {
      const location = await findLocation(change, owner);
      await requireUnchanged(change, location, [{ name }], guard);
      const { numDeletedRows } = await change
        .deleteFrom(location.table)
        .where("environmentId", "=", location.environmentId)
        .where("name", "=", name)
        .executeTakeFirst();
      const changed = numDeletedRows === 0n ? [] : [name];
      const done = await this.#record(change, location, changed, { actor, action: "variable remove" });
      const left =
        location.environment === PRODUCTION ? [] : await readVariableRows(change, location.environmentId);
      const inherited = left.filter((row) => row.name === name);
      return withNotes(done, [
        ...(await previewNameClashWarnings(change, owner.environment, location)),
        ...formatNote(inherited, "This preview still inherits the value set for all previews"),
      ]);
    });
  }

  /**
   * Records the change as an event and an audit entry, and returns it. Only the names of the variables are included, never
   * their values.
   */
  async #record(
    change: DbTransaction,
    location: VariableLocation,
    changed: readonly string[],
    action: { readonly actor: string; readonly action: string },
  ): Promise<EnvVarChangeResult> {
    if (changed.length === 0) return { changed, note: NOTE_UNCHANGED };
    const { table, project, projectId, environment, environmentId } = location;
    const at = this.#deps.clock.now();
    const target = `${project}/${table === "variable" ? environment : ALL_PREVIEWS_ENVIRONMENT_NAME}`;
    const detail = { names: changed };
    await addProjectEvent(change, { at, projectId, environmentId, kind: "variable", detail });
    await recordAudit(change, { at, ...action, target, detail });
    if (table !== "variable") return { changed, note: NOTE };
    const suggestions = await suggestVariableCommands(change, this.#deps.secrets, location, changed);
    const { next } = await readEnvironmentPlan(change, environmentId);
    const row = await findDbRow(change, "deployment", next?.deployment ?? "", ["source"]);
    // `redeploy ID` would rebuild a reused artifact, and run a release command that the deployment skips.
    const source = row && (JSON.parse(row.source) as DeploymentSource);
    const isRepeat = source?.artifactFrom !== undefined || source?.skipOutdatedRelease === true;
    if (next?.kind !== "deploy" || isRepeat) return { changed, note: NOTE, suggestions };
    const inFlight = `${next.deployment} is in flight and does not get the change. To release it with the change, run: slipway redeploy ${next.deployment}`;
    return { changed, note: `${NOTE} ${inFlight}`, suggestions };
  }

  /** Sets one variable. Returns false if it is unchanged. */
  async #setOne(
    change: DbTransaction,
    { table, environmentId }: VariableLocation,
    { name, value, isSecret }: NewEnvVar,
  ) {
    const { secrets, clock } = this.#deps;
    const row = await change
      .selectFrom(table)
      .select(["value", "isSecret"])
      .where("environmentId", "=", environmentId)
      .where("name", "=", name)
      .executeTakeFirst();
    const isSame = row !== undefined && secrets.open(row.value, environmentId) === value;
    if (isSame && (row.isSecret === 1) === isSecret) return false;
    const values = {
      value: secrets.seal(value, environmentId),
      isSecret: isSecret ? 1 : 0,
      changedAt: clock.now(),
    };
    if (row === undefined) {
      await insertRow(change, table, { environmentId, name, ...values });
    } else {
      await change
        .updateTable(table)
        .set(values)
        .where("environmentId", "=", environmentId)
        .where("name", "=", name)
        .execute();
    }
    return true;
  }
}

function selectRows(
  reader: DbReader,
  { table, environmentId }: Pick<VariableLocation, "table" | "environmentId">,
) {
  return reader
    .selectFrom(table)
    .selectAll()
    .where("environmentId", "=", environmentId)
    .orderBy("name")
    .execute();
}

function chooseTable({ environment }: EnvVarOwner): Pick<VariableLocation, "table" | "environment"> {
  return environment === ALL_PREVIEWS_ENVIRONMENT_NAME
    ? { table: "previewVariable", environment: PRODUCTION }
    : { table: "variable", environment };
}

async function findLocation(reader: DbReader, owner: EnvVarOwner): Promise<VariableLocation> {
  const { table, environment } = chooseTable(owner);
  const project = toDnsLabel(owner.project);
  const name = await lookUpEnvironmentName(reader, project, environment);
  return { ...(await findExistingEnvironment(reader, project, name, owner.scope)), table };
}

/** Returns a note if the project or environment has no deployments, so that the user notices a mistyped name. */
async function noteIfUnused(reader: DbReader, location: VariableLocation): Promise<readonly string[]> {
  const { table, project, projectId, environment, environmentId } = location;
  const used = await reader
    .selectFrom("environment")
    .select("id")
    .where("projectId", "=", projectId)
    .where("latestNumber", ">", 0)
    .execute();
  if (used.length === 0) return [`The project ${project} is new: nothing has been deployed to it yet.`];
  const isUsed = table === "previewVariable" || used.some(({ id }) => id === environmentId);
  return isUsed ? [] : [`The environment ${environment} is new: nothing has been deployed to it yet.`];
}

/** A branch's name does not select the preview of its pull request, because a push to Slipway can use the same name. */
async function noteIfPullRequestBranch(
  reader: DbReader,
  { projectId, environment }: EnvironmentRef,
  input: string,
): Promise<readonly string[]> {
  if (environment === PRODUCTION) return [];
  return (await listGitHeads(reader, projectId))
    .filter((head) => head.pullRequest?.branch === input && head.environment !== environment)
    .map(
      (head) =>
        `This does not affect the preview of that branch's pull request. For that preview, use the environment ${head.environment}.`,
    );
}

function formatNote(variables: readonly { readonly name: string }[], what: string): readonly string[] {
  return variables.length === 0 ? [] : [`${what}: ${variables.map(({ name }) => name).join(", ")}.`];
}

function withNotes({ note, ...rest }: EnvVarChangeResult, more: readonly string[]): EnvVarChangeResult {
  return { ...rest, note: [note, ...more].join(" ") };
}

function readFile(file: string): ReadonlyMap<string, string> {
  try {
    return parseEnvFile(file);
  } catch (error) {
    throw error instanceof EnvFileError
      ? new RefusedError("invalid", `${error.message} Nothing was set.`)
      : error;
  }
}

function check({ name, value }: NewEnvVar): void {
  if (!NAME.test(name) || name.length > NAME_CHARACTERS_MAX) {
    const formatted = QUOTABLE.test(name) ? JSON.stringify(name) : "This";
    throw new RefusedError("invalid", `${formatted} is not a valid variable name. ${VARIABLE_NAME_RULE}`);
  }
  if (RESERVED_VARIABLES.includes(name))
    throw new RefusedError("invalid", `${name} is reserved. Slipway sets it for each instance.`);
  if (value.includes("\0")) throw new RefusedError("invalid", `The value of ${name} contains a null byte.`);
  if (Buffer.byteLength(value) > VALUE_BYTES_MAX) {
    throw new RefusedError("invalid", `The value of ${name} is longer than ${VALUE_BYTES_MAX} bytes.`);
  }
}

/** @throws RefusedError "environment_changed". */
async function requireUnchanged(
  change: DbTransaction,
  location: VariableLocation,
  named: readonly { readonly name: string }[],
  { ifUnchangedSince }: EnvVarPrecondition,
): Promise<void> {
  if (ifUnchangedSince === undefined) return;
  const names = new Set(named.map(({ name }) => name));
  const rows = await selectRows(change, location);
  const newer = rows.find(({ name, changedAt }) => names.has(name) && changedAt > ifUnchangedSince);
  if (newer === undefined) return;
  throw new RefusedError(
    "environment_changed",
    `${newer.name} has changed since you read it, so the request had no effect. Check the variable before you retry.`,
  );
}
