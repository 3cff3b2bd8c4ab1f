import { closeSync, existsSync, openSync, readFileSync, rmSync } from "node:fs";
import type { Socket } from "node:net";
import { join } from "node:path";

import { reconnectDetachedProcess, startDetachedProcess } from "../../processes/detached-process-socket.ts";
import { onJsonLine, sendJsonLine } from "../../processes/json-lines.ts";
import { killOrphans, PROCESS_OWNER_ENV_VAR } from "../../processes/orphans.ts";
import { signalProcessGroup } from "../../processes/process-group.ts";
import { RotatingLog } from "../../processes/rotating-log.ts";
import type {
  SupervisorReport,
  ProgramExit,
  SupervisorSpec,
  SupervisorRestartInfo,
  AppSupervisorCommand,
} from "./supervisor-messages.ts";
import { SUPERVISOR_PATH } from "./supervisor.ts";

export type { ProgramExit };

/** The file in a program's directory that is used to locate its supervisor. */
export const SUPERVISOR_LOCATOR_FILE = "lifeline";

/** Windows terminates the shell of a killed supervisor, after which the shell's children cannot be identified. */
const leavesOrphans = process.platform === "win32";
const ORPHAN_ADVICE = "The old process may still be running. If so, end it in Task Manager";

export interface SupervisedProcessOptions extends Omit<SupervisorSpec, "exitFile"> {
  /**
   * How long the program keeps running while no Slipway process is connected, in milliseconds. If the program exits during
   * that time, the supervisor restarts it. A value of 0 disables restarts.
   */
  readonly lingerMs: number;
  /**
   * The supervisor's environment. It is separate from the program's, which may contain Node settings that must not affect
   * the supervisor.
   */
  readonly supervisorEnvironment: Readonly<Record<string, string>>;
}

/**
 * A program that outlives this process. The next Slipway process uses the program's directory to find the program or to
 * learn how it exited. The directory's path is also in the program's environment, so the program can be found even if its
 * supervisor was killed.
 */
export class SupervisedProcess {
  /** Resolves when the program exits, or with undefined when this process detaches from it. */
  readonly exited: Promise<ProgramExit | undefined>;
  readonly #holder: Socket;
  /** Resolves when the program has started, or when it is certain that it never will. */
  readonly #started: Promise<void>;
  #running: (SupervisorReport & { readonly kind: "running" }) | undefined = undefined;
  #isDetached = false;

  private constructor(folder: string, holder: Socket, onIdle: (supervised: SupervisedProcess) => void) {
    this.#holder = holder;
    const { promise: started, resolve: begin } = Promise.withResolvers<void>();
    this.#started = started;
    let hasExited = false;
    this.exited = new Promise((resolve) => {
      onJsonLine(holder, (value) => {
        const message = value as SupervisorReport;
        if (message.kind === "running") this.#running = message;
        if (message.kind === "exited") {
          hasExited = true;
          resolve(message.exit);
        }
        if (message.kind === "idle") onIdle(this);
        else begin();
      });
      holder.once("close", () => {
        // If the program has already exited, the directory may now belong to its successor.
        if (!hasExited)
          resolve(this.#isDetached ? undefined : (readProcessExit(folder) ?? this.#killOrphan(folder)));
        begin();
      });
    });
  }

  static async start(
    folder: string,
    { lingerMs, supervisorEnvironment, ...program }: SupervisedProcessOptions,
  ): Promise<SupervisedProcess> {
    if (leavesOrphans) warnOfOrphan(folder, program.log);
    const exitFile = exitFilePath(folder);
    rmSync(exitFile, { force: true });
    const errors = openSync(join(folder, "supervisor.log"), "w");
    try {
      const holder = await startDetachedProcess({
        module: SUPERVISOR_PATH,
        args: program.container === undefined ? [] : ["container"],
        file: lifelinePath(folder),
        directory: folder,
        environment: { ...supervisorEnvironment, [PROCESS_OWNER_ENV_VAR]: folder },
        stdio: ["ignore", errors, errors],
        lingerMs,
      });
      const environment = { ...program.environment, [PROCESS_OWNER_ENV_VAR]: folder };
      const run = { ...program, environment, exitFile };
      const supervised = new SupervisedProcess(folder, holder, (idle) => idle.#send({ kind: "run", run }));
      await supervised.#started;
      if (supervised.#running === undefined) throw new Error("its supervisor process has exited");
      return supervised;
    } finally {
      closeSync(errors);
    }
  }

  /**
   * Takes over the program that an earlier Slipway process started in this directory. Returns undefined if the program has
   * exited, in which case `readProcessExit` may have the details.
   */
  static async takeOver(folder: string): Promise<SupervisedProcess | undefined> {
    const holder = await reconnectDetachedProcess(lifelinePath(folder));
    if (holder === undefined) {
      // If the supervisor was killed, the program may still be running.
      if (readProcessExit(folder) === undefined) killOrphans(folder);
      return undefined;
    }
    // If the supervisor is idle, the Slipway process that started it exited before sending the command.
    const supervised = new SupervisedProcess(folder, holder, (idle) => idle.stop(0));
    await supervised.#started;
    return supervised.#running === undefined ? undefined : supervised;
  }

  get startedAt(): number | undefined {
    return this.#running?.startedAt;
  }

  get note(): unknown {
    return this.#running?.note;
  }

  get revivals(): SupervisorRestartInfo | undefined {
    return this.#running?.revivals;
  }

  /** The grace period that the program was started with, in milliseconds, if known. */
  get graceMs(): number | undefined {
    return this.#running?.graceMs;
  }

  /** The leader of the program's process group. */
  get pid(): number | undefined {
    return this.#running?.pid;
  }

  /**
   * Asks the program to stop. The supervisor kills the program if it is still running after `graceMs`. Await `exited` for
   * the exit.
   */
  stop(graceMs: number): void {
    this.#send({ kind: "end", graceMs });
  }

  /** Detaches from the program, leaving it for the next process to take over. */
  detach(): void {
    this.#isDetached = true;
    this.#holder.destroy();
  }

  #send(message: AppSupervisorCommand): void {
    sendJsonLine(this.#holder, message);
  }

  /** Kills the program after its supervisor was killed. Without a supervisor, nothing can stop the program or write its log. */
  #killOrphan(folder: string): ProgramExit {
    signalProcessGroup(this.#running?.pid, "SIGKILL");
    killOrphans(folder);
    const reason = `its supervisor process was killed${leavesOrphans ? `. ${ORPHAN_ADVICE}` : ""}`;
    return { code: undefined, reason, at: Date.now(), wasAsked: false, note: this.note };
  }
}

/** Returns how the last program in this directory exited, if it exited on its own or on request. */
export function readProcessExit(folder: string): ProgramExit | undefined {
  try {
    return JSON.parse(readFileSync(exitFilePath(folder), "utf8")) as ProgramExit;
  } catch {
    return undefined; // The program is still running, it was killed with its supervisor, or the disk was full.
  }
}

/** Logs a warning if the previous supervisor recorded no exit. This also covers a kill while Slipway was not running. */
function warnOfOrphan(folder: string, logFile: string): void {
  if (!existsSync(lifelinePath(folder)) || readProcessExit(folder) !== undefined) return;
  const log = new RotatingLog(logFile);
  const cause = "the previous supervisor was killed, or Windows restarted";
  log.note(`${new Date().toISOString()} warning: ${cause}. ${ORPHAN_ADVICE}.`);
  log.close();
}

function lifelinePath(folder: string): string {
  return join(folder, SUPERVISOR_LOCATOR_FILE);
}

function exitFilePath(folder: string): string {
  return join(folder, "exit.json");
}
