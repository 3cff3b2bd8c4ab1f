import { randomUUID } from "node:crypto";
import { once } from "node:events";

import { quotePosix } from "../builders/shell-quoting.ts";
import { environmentTitle, recordAudit } from "../database/audit.ts";
import { environmentsWithProject } from "../database/queries.ts";
import type { CommandOutputChunk, RunningOneOffCommand } from "../model/interfaces/region.ts";
import { parseRunPlan, withEnvScript } from "../model/run-plan.ts";
import { requireRegion } from "../workflows/regions.ts";
import { RefusedError, type OperationDeps } from "./dependencies.ts";
import { EnvironmentOperations } from "./environments.ts";

/** The maximum number of characters of a command that the audit log records. */
const RECORDED_LETTERS = 1_000;
/** How long a write waits for the command to read its input. Shorter than typical proxy timeouts. */
const INPUT_TIMEOUT_MS = 20_000;

export interface StartedCommand {
  readonly id: string;
  /** The deployment that was live when the command started. */
  readonly deployment: string;
  readonly output: AsyncIterable<CommandOutputChunk>;
  /** See `RunningOneOffCommand.outputWarning`. */
  readonly outputWarning: string | undefined;
  readonly ended: Promise<CommandExit>;
  /** Stops the command and discards its output. Called when the caller has disconnected. */
  abandon(): void;
}

export interface CommandExit {
  readonly code: number;
  /** True if the command was stopped because its deployment stopped. */
  readonly isCutOff: boolean;
}

/**
 * Runs users' one-off commands alongside the live deployment. Commands have no database row. Each stops when its caller
 * disconnects, its deployment stops, or this process exits.
 */
export class OneOffCommands {
  readonly #deps: OperationDeps;
  readonly #running = new Map<string, { readonly actor: string; readonly command: RunningOneOffCommand }>();

  constructor(deps: OperationDeps) {
    this.#deps = deps;
  }

  /**
   * Starts a command. `args` holds the program and its arguments, which are not subject to shell expansion. An idle
   * deployment is woken first, as it would be for an HTTP request. `requireHostAccess` is called if the command would run
   * outside a container. It should throw to deny access.
   */
  async begin(
    environmentId: string,
    args: readonly string[],
    actor: string,
    requireHostAccess?: () => void,
  ): Promise<StartedCommand> {
    const { database, clock, regions } = this.#deps;
    const sleeping = await this.#live(environmentId);
    if (sleeping.status !== "ready")
      await new EnvironmentOperations(this.#deps).wake(environmentId, { actor });
    const { deployment, plan } = await this.#live(environmentId);
    if (plan.image === undefined) requireHostAccess?.();
    const text = args.map(quotePosix).join(" ");
    await database.change(async (change) => {
      const target = await environmentTitle(change, environmentId);
      const detail = { command: text.slice(0, RECORDED_LETTERS), deployment };
      await recordAudit(change, { at: clock.now(), actor, action: "run", target, detail });
    });
    const region = requireRegion(regions, plan.regions[0] ?? "");
    const command = await region.startCommand(deployment, withEnvScript(plan, `exec ${text}`));
    if (command === undefined)
      throw new RefusedError("conflict", `${deployment} stopped before the command could start.`);
    const id = randomUUID();
    this.#running.set(id, { actor, command });
    const ended = command.exited.then((code) => {
      this.#running.delete(id);
      return { code, isCutOff: !region.list().some((instance) => instance.deployment === deployment) };
    });
    const abandon = (): void => {
      command.stop();
      command.ignoreOutput();
    };
    return { id, deployment, output: command.output, outputWarning: command.outputWarning, ended, abandon };
  }

  /**
   * Writes to the command's standard input. Returns false if the command has not read the earlier input yet, in which case
   * the caller must resend.
   */
  async write(id: string, actor: string, data: Uint8Array, isLast: boolean): Promise<boolean> {
    const { input } = this.#own(id, actor);
    if (input.writableNeedDrain)
      await once(input, "drain", { signal: AbortSignal.timeout(INPUT_TIMEOUT_MS) }).catch(() => undefined); // The checks below handle a timeout or an error.
    if (!input.writable) throw new RefusedError("not_found", "The command no longer accepts input.");
    if (input.writableNeedDrain) return false;
    if (isLast) input.end(data);
    else input.write(data);
    return true;
  }

  stop(id: string, actor: string): void {
    this.#own(id, actor).stop();
  }

  #own(id: string, actor: string): RunningOneOffCommand {
    const running = this.#running.get(id);
    if (running?.actor === actor) return running.command;
    throw new RefusedError("not_found", `You have no running command with the ID ${id}.`);
  }

  async #live(environmentId: string) {
    const { read } = this.#deps.database;
    const row = await environmentsWithProject(read)
      .innerJoin("deployment", "deployment.id", "environment.liveId")
      .select(["deployment.id", "deployment.status", "deployment.plan", "project.deletionId"])
      .select(["environment.isStopped", "environment.replacingId", "environment.isHandingOver"])
      .where("environment.id", "=", environmentId)
      .executeTakeFirst();
    const name = await environmentTitle(read, environmentId);
    const reject = (why: string): RefusedError =>
      new RefusedError("conflict", `Cannot run a command in ${name}: ${why}.`);
    const plan = parseRunPlan(row?.plan ?? null);
    if (row === undefined || plan === undefined) throw reject("it has no live deployment. Deploy first");
    if (row.deletionId !== null)
      throw reject("its project is scheduled for deletion. Restore the project first");
    if (row.isStopped === 1) throw reject('it is stopped. Start it with "wake" first');
    if (row.replacingId !== null || row.isHandingOver === 1)
      throw reject("its files are being handed over to another version. Retry when that version is live");
    return { deployment: row.id, status: row.status, plan };
  }
}
