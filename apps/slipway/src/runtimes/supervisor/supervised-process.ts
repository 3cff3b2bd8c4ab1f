import { closeSync, openSync, readFileSync, rmSync } from "node:fs";
import type { Socket } from "node:net";
import { join } from "node:path";

import { onJson, sendJson } from "../../processes/json-lines.ts";
import { killLeftovers, OWNER_VARIABLE } from "../../processes/leftovers.ts";
import { holdAgain, startHeld } from "../../processes/lifeline.ts";
import { signalGroup } from "../../processes/program.ts";
import type {
  FromSupervisor,
  ProgramExit,
  ProgramRun,
  Revivals,
  ToSupervisor,
} from "./supervisor-messages.ts";
import { SUPERVISOR } from "./supervisor.ts";

export type { ProgramExit };

/** The file in a program's folder by which its supervisor is found. */
export const LINE_FILE = "lifeline";

export interface SupervisedProgram extends Omit<ProgramRun, "exitFile"> {
  /** How long it goes on without a Slipway, ms. Unless that is 0, its supervisor starts it again when it ends in that time. */
  readonly lingerMs: number;
  /** Environment of its supervisor. The program's own may have settings for Node that would change the supervisor too. */
  readonly supervisorEnvironment: Readonly<Record<string, string>>;
}

/**
 * A program that outlives this process. It has a folder, by which the next process finds it and how it ended, and which
 * its environment names, so that it is found even if its supervisor was killed.
 */
export class SupervisedProcess {
  /** Resolves when it has ended, or with undefined when this process has let go of it. */
  readonly exited: Promise<ProgramExit | undefined>;
  readonly #holder: Socket;
  /** Resolves when the program has been started, or never will be. */
  readonly #begun: Promise<void>;
  #running: (FromSupervisor & { readonly kind: "running" }) | undefined = undefined;
  #hasLetGo = false;

  private constructor(folder: string, holder: Socket, onIdle: (supervised: SupervisedProcess) => void) {
    this.#holder = holder;
    const { promise: begun, resolve: begin } = Promise.withResolvers<void>();
    this.#begun = begun;
    let hasExited = false;
    this.exited = new Promise((resolve) => {
      onJson(holder, (value) => {
        const message = value as FromSupervisor;
        if (message.kind === "running") this.#running = message;
        if (message.kind === "exited") {
          hasExited = true;
          resolve(message.exit);
        }
        if (message.kind === "idle") onIdle(this);
        else begin();
      });
      holder.once("close", () => {
        // If it has exited, the folder may belong to its successor already.
        if (!hasExited) resolve(this.#hasLetGo ? undefined : (readExit(folder) ?? this.#endOrphan(folder)));
        begin();
      });
    });
  }

  static async start(
    folder: string,
    { lingerMs, supervisorEnvironment, ...program }: SupervisedProgram,
  ): Promise<SupervisedProcess> {
    const exitFile = exitFileIn(folder);
    rmSync(exitFile, { force: true });
    const errors = openSync(join(folder, "supervisor.log"), "w");
    try {
      const holder = await startHeld({
        module: SUPERVISOR,
        args: program.container === undefined ? [] : ["container"],
        file: lineIn(folder),
        directory: folder,
        environment: { ...supervisorEnvironment, [OWNER_VARIABLE]: folder },
        stdio: ["ignore", errors, errors],
        lingerMs,
      });
      const environment = { ...program.environment, [OWNER_VARIABLE]: folder };
      const run = { ...program, environment, exitFile };
      const supervised = new SupervisedProcess(folder, holder, (idle) => idle.#say({ kind: "run", run }));
      await supervised.#begun;
      if (supervised.#running === undefined) throw new Error("its supervisor process has exited");
      return supervised;
    } finally {
      closeSync(errors);
    }
  }

  /** What an earlier process started with this folder. Undefined when that has ended; `readExit` may know how. */
  static async takeOver(folder: string): Promise<SupervisedProcess | undefined> {
    const holder = await holdAgain(lineIn(folder));
    if (holder === undefined) {
      // If its supervisor was killed, the program may still run.
      if (readExit(folder) === undefined) killLeftovers(folder);
      return undefined;
    }
    // The process that started it ended before it could say what to run.
    const supervised = new SupervisedProcess(folder, holder, (idle) => idle.stop(0));
    await supervised.#begun;
    return supervised.#running === undefined ? undefined : supervised;
  }

  get startedAt(): number | undefined {
    return this.#running?.startedAt;
  }

  get note(): unknown {
    return this.#running?.note;
  }

  get revivals(): Revivals | undefined {
    return this.#running?.revivals;
  }

  /** The time to end that it was started with, ms, if that is known. */
  get graceMs(): number | undefined {
    return this.#running?.graceMs;
  }

  /** Leader of its process group. */
  get pid(): number | undefined {
    return this.#running?.pid;
  }

  /** Asks it to end, and has it killed when it has not within `graceMs`. `exited` tells when it has ended. */
  stop(graceMs: number): void {
    this.#say({ kind: "end", graceMs });
  }

  /** Leaves it to the next process that takes it over. */
  letGo(): void {
    this.#hasLetGo = true;
    this.#holder.destroy();
  }

  #say(message: ToSupervisor): void {
    sendJson(this.#holder, message);
  }

  /** Its supervisor was killed, and can neither end it nor write its log. */
  #endOrphan(folder: string): ProgramExit {
    signalGroup(this.#running?.pid, "SIGKILL");
    killLeftovers(folder);
    const reason = "its supervisor process was killed";
    return { code: undefined, reason, at: Date.now(), wasAsked: false, note: this.note };
  }
}

/** How the last process with this folder ended, if it did so by itself or was asked to. */
export function readExit(folder: string): ProgramExit | undefined {
  try {
    return JSON.parse(readFileSync(exitFileIn(folder), "utf8")) as ProgramExit;
  } catch {
    return undefined; // It still runs, was killed with its supervisor, or the disk was full.
  }
}

function lineIn(folder: string): string {
  return join(folder, LINE_FILE);
}

function exitFileIn(folder: string): string {
  return join(folder, "exit.json");
}
