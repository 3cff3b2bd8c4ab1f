/**
 * Manages the child process in which `check` runs the user's services file. That code may print output, crash or block the
 * event loop.
 */
import { spawn, type ChildProcess } from "node:child_process";

import type { EndpointManifest, JournalExportLine, Verdict } from "@holdfast/protocol";

import { CliError } from "../cli-error.ts";
import type { ServicesLoadError } from "../dev/ipc-messages.ts";
import { ExitCode } from "../exit-code.ts";
import type { CliEnv } from "../process-environment.ts";
import { cliSpawnCommand } from "../shared/cli-spawn-command.ts";

export type ReplayCheckerMessage =
  | { readonly kind: "ready"; readonly manifest: EndpointManifest; readonly files: readonly string[] }
  | { readonly kind: "failed"; readonly error: ServicesLoadError }
  /** Sent before the handler is called. */
  | { readonly kind: "begins"; readonly id: string }
  | { readonly kind: "verdict"; readonly id: string; readonly verdict: Verdict };

/**
 * If the child process sends nothing for this many milliseconds, a handler is considered to be blocking the event loop. If a
 * handler is only waiting, the SDK responds much sooner.
 */
const IDLE_MS_MAX = 10_000;
/** The timeout for loading the file, in milliseconds. */
const LOAD_MS_MAX = 60_000;

export type ReplayVerdictListener = {
  readonly onVerdict: (id: string, verdict: Verdict) => void;
  /** Called when the process exits or is killed. `id` is the last invocation whose replay the process started. */
  readonly onLost: (id: string | undefined, how: string) => void;
};

export class ReplayCheckerProcess {
  /** Rejects with a CliError if the file cannot be loaded. */
  readonly manifest: Promise<EndpointManifest>;
  /** The project files that were loaded. Set before `manifest` resolves. */
  files: readonly string[] = [];
  readonly #child: ChildProcess;
  #timer: NodeJS.Timeout;
  #open = 0;
  #isReady = false;
  #isStopped = false;
  #isUnresponsive = false;

  constructor(file: string, environment: CliEnv, { onVerdict, onLost }: ReplayVerdictListener) {
    const { file: program, args } = cliSpawnCommand();
    const child = spawn(program, [...args, "check-services", file], {
      cwd: environment.directory,
      env: environment.variables,
      // Discard the child's output, so that anything that handlers print during replay does not bury the report.
      stdio: ["ignore", "ignore", "ignore", "ipc"],
    });
    this.#child = child;
    this.#timer = setTimeout(() => this.#endIfIdle(), LOAD_MS_MAX);
    let started: string | undefined;
    this.manifest = new Promise((resolve, reject) => {
      child.on("message", (message: ReplayCheckerMessage) => {
        this.#timer.refresh();
        if (message.kind === "begins") started = message.id;
        else if (message.kind === "failed") reject(loadError(message.error));
        else if (message.kind === "ready") {
          this.#isReady = true;
          clearTimeout(this.#timer);
          this.#timer = setTimeout(() => this.#endIfIdle(), IDLE_MS_MAX);
          this.files = message.files;
          resolve(message.manifest);
        } else if (message.kind === "verdict") {
          this.#open -= 1;
          onVerdict(message.id, message.verdict);
        }
      });
      child.once("error", reject);
      child.once("close", (code, signal) => {
        clearTimeout(this.#timer);
        const how = this.#isUnresponsive
          ? "blocks the event loop"
          : `terminates the process (${signal ?? `exit code ${code}`})`;
        if (!this.#isReady)
          reject(
            loadError({
              message: `Importing ${file} ${this.#isUnresponsive ? "takes more than a minute. The file may be waiting for something, or the machine may be overloaded" : how}`,
              places: [],
            }),
          );
        else if (!this.#isStopped) onLost(started, how);
      });
    });
  }

  check(line: JournalExportLine): void {
    if (this.#open === 0) this.#timer.refresh();
    this.#open += 1;
    // Ignore send errors. If the process has exited, a "close" event follows.
    this.#child.send(line, () => {});
  }

  #endIfIdle(): void {
    if (this.#isReady && this.#open === 0) return;
    this.#isUnresponsive = true;
    this.#child.kill("SIGKILL");
  }

  stop(): void {
    this.#isStopped = true;
    this.#child.kill("SIGKILL");
  }
}

function loadError({ message, places, hint }: ServicesLoadError): CliError {
  return new CliError(
    "services-file-failed",
    [message, ...places.map((location) => `  ${location}`)].join("\n"),
    {
      exitCode: ExitCode.failed,
      hint:
        hint ??
        "The check imports the file in the same way as holdfast dev, with this shell's environment variables and those of --env-file.",
    },
  );
}
