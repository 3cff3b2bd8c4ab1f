/** Runs one language's test program in a separate process, and gives access to its ledger and gates. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { Child, freePort, until } from "@holdfast/testkit";

import { buildProgram } from "../build-program.ts";
import type { Language } from "../languages.ts";
import { REQUEST_SIGNING_KEY } from "./request-signing.ts";

export class ServedProgram {
  readonly #language: Language;
  readonly #folder: string;
  #process: Child | undefined;
  /** Changes with each start, because the previous port may have been taken in the meantime. */
  port = 0;

  constructor(language: Language, folder: string) {
    this.#language = language;
    this.#folder = folder;
  }

  /** The tail of the program's output. */
  get output(): string {
    return this.#process?.output ?? "";
  }

  /** Starts the program, configured to reject requests that the server has not signed. */
  async start(): Promise<void> {
    this.port = await freePort();
    const [command, ...words] = this.#language.run(await buildProgram(this.#language));
    const args = [...words, String(this.port), this.#folder];
    this.#process = new Child({ command, args, environment: { E2E_REQUEST_SIGNING: REQUEST_SIGNING_KEY } });
  }

  async kill(): Promise<void> {
    await this.#process?.kill();
  }

  /** Waits until `isReady` returns true. Fails immediately if the program exits first. */
  async whenReady(isReady: () => Promise<boolean>): Promise<void> {
    const look = async (): Promise<boolean> => {
      if (this.#process?.exit !== undefined) throw new Error(`The program exited: ${this.output}`);
      return isReady();
    };
    await until(look, () => `the program is not ready: ${this.output}`, { pauseMs: 50 });
  }

  /** Returns the lines that the handlers have recorded so far, in order. */
  ledger(): string[] {
    const path = join(this.#folder, "ledger");
    return existsSync(path) ? readFileSync(path, "utf8").split("\n") : [];
  }

  /** Opens a gate permanently, which unblocks the steps that wait for it. */
  openGate(name: string): void {
    writeFileSync(join(this.#folder, name), "");
  }
}
