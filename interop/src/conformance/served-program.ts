/** The program of a language in a process of its own, its ledger, and its gates. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { Child, freePort, until } from "@holdfast/testkit";

import type { Language } from "../languages.ts";
import { REQUEST_SIGNING_KEY } from "./request-signing.ts";

export class ServedProgram {
  readonly #language: Language;
  readonly #folder: string;
  #process: Child | undefined;
  /** Another one after each start: that of the last process may be taken by now. */
  port = 0;

  constructor(language: Language, folder: string) {
    this.#language = language;
    this.#folder = folder;
  }

  /** The end of what it printed. */
  get output(): string {
    return this.#process?.output ?? "";
  }

  /** The program refuses whatever the server has not signed. */
  async start(): Promise<void> {
    this.port = await freePort();
    const [command, ...words] = this.#language.run;
    const args = [...words, String(this.port), this.#folder];
    this.#process = new Child({ command, args, environment: { E2E_REQUEST_SIGNING: REQUEST_SIGNING_KEY } });
  }

  async kill(): Promise<void> {
    await this.#process?.kill();
  }

  /** Waits until `isReady` returns true, and fails at once if the program ends before. */
  async whenReady(isReady: () => Promise<boolean>): Promise<void> {
    const look = async (): Promise<boolean> => {
      if (this.#process?.exit !== undefined) throw new Error(`The program ended: ${this.output}`);
      return isReady();
    };
    await until(look, () => `the program is not ready: ${this.output}`, { pauseMs: 50 });
  }

  /** What handlers have noted so far, in order. */
  ledger(): string[] {
    const path = join(this.#folder, "ledger");
    return existsSync(path) ? readFileSync(path, "utf8").split("\n") : [];
  }

  /** Lets steps pass that wait for it, now and later. */
  openGate(name: string): void {
    writeFileSync(join(this.#folder, name), "");
  }
}
