/** Runs the workload's handlers in a separate process that can be killed, frozen and restarted at the same address. */
import { fileURLToPath } from "node:url";

import { Child, killProcess } from "@holdfast/testkit";

const PROGRAM = fileURLToPath(new URL("../workload/handler-program.ts", import.meta.url));
const START_MS_MAX = 180_000;

export type HandlerOptions = {
  /** The file that the handlers append to. */
  readonly ledger: string;
  /** An alternative handler program. It receives the port and `ledger` as arguments and may interpret `ledger` differently. */
  readonly program?: string;
  /** The host to listen on. Defaults to 127.0.0.1. */
  readonly host?: string;
};

export class HandlerProcess {
  readonly #program: string;
  readonly #argument: string;
  readonly #host: string;
  #environment: Readonly<Record<string, string>> = {};
  #child: Child | undefined;
  #port = 0;

  constructor(options: HandlerOptions) {
    this.#program = options.program ?? PROGRAM;
    this.#argument = options.ledger;
    this.#host = options.host ?? "127.0.0.1";
  }

  get url(): string {
    return `http://${this.#host}:${this.#port}`;
  }

  async start(): Promise<void> {
    const args = [this.#program, String(this.#port), this.#argument, this.#host];
    this.#child = new Child({ command: process.execPath, args, environment: this.#environment });
    this.#port = await this.#child.line("the port of the handlers", portIn, START_MS_MAX);
  }

  async kill(): Promise<void> {
    await this.#child?.kill();
  }

  /** Kills and restarts the process. If `environment` is given, it also applies to later starts. */
  async restart(environment: Readonly<Record<string, string>> = this.#environment): Promise<void> {
    await this.kill();
    this.#environment = environment;
    await this.start();
  }

  freeze(): void {
    killProcess(this.#child?.pid ?? 0, "SIGSTOP");
  }

  thaw(): void {
    killProcess(this.#child?.pid ?? 0, "SIGCONT");
  }
}

function portIn(line: string): number | undefined {
  const found = /^listening (\d+)$/.exec(line);
  return found === null ? undefined : Number(found[1]);
}
