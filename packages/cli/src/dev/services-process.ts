/**
 * Manages the process that runs the user's services file. That process can crash, hang or be replaced while the server keeps
 * running.
 */
import { spawn, type ChildProcess } from "node:child_process";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";

import { cliSpawnCommand } from "../shared/cli-spawn-command.ts";
import type { DevChildToParentMessage, DevParentToChildMessage } from "./ipc-messages.ts";

/** The time that the process has to exit after the drain timeout, in milliseconds. */
const EXIT_MS_MAX = 2_000;

export type DevServicesProcessOptions = {
  readonly file: string;
  readonly port: number;
  /** False turns off the development warnings. */
  readonly warnings: boolean;
  readonly directory: string;
  readonly variables: Readonly<Record<string, string | undefined>>;
  readonly onImported: (file: string, stamp: string) => void;
  readonly onLine: (stream: "stdout" | "stderr", line: string) => void;
};

export type DevServicesStartResult = Exclude<DevChildToParentMessage, { readonly kind: "imported" }>;

export class DevServicesProcess {
  /** The result of importing and serving the file. */
  readonly started: Promise<DevServicesStartResult>;
  /** Resolves with a description of how the process exited, which is shown if the exit was unexpected. */
  readonly exited: Promise<string>;
  readonly #child: ChildProcess;

  constructor(options: DevServicesProcessOptions) {
    const { file: program, args } = cliSpawnCommand();
    const argv = ["dev-services", options.file, "--port", String(options.port)];
    if (!options.warnings) argv.push("--no-warnings");
    this.#child = spawn(program, [...args, ...argv], {
      cwd: options.directory,
      env: options.variables,
      stdio: ["ignore", "pipe", "pipe", "ipc"],
    });
    forwardLines(this.#child.stdout, (line) => options.onLine("stdout", line));
    forwardLines(this.#child.stderr, (line) => options.onLine("stderr", line));
    this.exited = untilExit(this.#child);
    this.started = this.#untilStarted(options);
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  /** Stops the process. Resolves after it has exited. */
  async stop(drainMs: number): Promise<void> {
    const stop: DevParentToChildMessage = { kind: "stop", drainMs };
    if (this.#child.connected) this.#child.send(stop, () => {});
    else this.#child.kill("SIGTERM");
    const timer = setTimeout(() => this.#child.kill("SIGKILL"), drainMs + EXIT_MS_MAX);
    await this.exited;
    clearTimeout(timer);
  }

  async #untilStarted({ onImported }: DevServicesProcessOptions): Promise<DevServicesStartResult> {
    const outcome = new Promise<DevServicesStartResult>((resolve) => {
      this.#child.on("message", (message: DevChildToParentMessage) => {
        if (message.kind === "imported") onImported(message.file, message.stamp);
        else resolve(message);
      });
    });
    const died = this.exited.then((how): DevServicesStartResult => ({
      kind: "failed",
      error: { message: `The services process ${how} before it was ready`, places: [] },
    }));
    return Promise.race([outcome, died]);
  }
}

/** Resolves with a description of how the process exited. */
export function untilExit(child: ChildProcess): Promise<string> {
  return new Promise((resolve) => {
    child.once("error", (error) => resolve(`could not be started: ${error.message}`));
    // Emitted after the last line of output, unlike "exit".
    child.once("close", (code: number | null, signal: NodeJS.Signals | null) =>
      resolve(signal === null ? `exited with code ${code}` : `was terminated by ${signal}`),
    );
  });
}

function forwardLines(stream: Readable | null, onLine: (line: string) => void): void {
  if (stream !== null) createInterface({ input: stream }).on("line", onLine);
}
