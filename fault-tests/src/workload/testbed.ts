/** Bundles a data directory with its handlers, its acknowledgements and its verifier. */
import { fileURLToPath } from "node:url";

import { type EngineProcess, type TemporaryDirectory } from "@holdfast/testkit";

import { HandlerProcess } from "../process/handler-process.ts";
import { Acknowledgements } from "./acknowledgements.ts";
import { Load, type LoadOptions } from "./load.ts";
import type { Random } from "./random.ts";
import { Verifier } from "./verifier.ts";

const RESTATE_PROGRAM = fileURLToPath(new URL("./restate-program.ts", import.meta.url));

export type TestbedOptions = {
  readonly directory: TemporaryDirectory;
  readonly random: Random;
  /** Distinguishes trials that share a directory. */
  readonly name?: string;
  /** Whether to check for early wake-ups. Defaults to true. Set it to false if the handlers' clock changes. */
  readonly checkWakeUps?: boolean;
  /** The data directory to use. Defaults to a new one under `directory`. */
  readonly data?: string;
  /** The handler program to use instead of the default one, which serves the handlers over a persistent connection. */
  readonly program?: string;
  /** The host that the handlers listen on. Defaults to 127.0.0.1. */
  readonly host?: string;
  /** If true, a second process serves handlers written with Restate's SDK and receives half of the load. */
  readonly hasBothSdks?: boolean;
};

export class Testbed implements AsyncDisposable {
  /** The engine's data directory. */
  readonly data: string;
  readonly handlers: HandlerProcess;
  readonly acknowledgements = new Acknowledgements();
  readonly verifier: Verifier;
  readonly #restateHandlers: HandlerProcess | undefined;
  readonly #random: Random;
  #loads = 0;

  private constructor(options: TestbedOptions) {
    const { directory, random, name = "trial" } = options;
    this.data = options.data ?? directory.make(`${name}-data`);
    this.#random = random;
    const ledger = directory.file(`${name}-ledger`);
    const { program, host } = options;
    const place = { ledger, ...(host === undefined ? {} : { host }) };
    this.handlers = new HandlerProcess({ ...place, ...(program === undefined ? {} : { program }) });
    this.#restateHandlers =
      options.hasBothSdks === true ? new HandlerProcess({ ...place, program: RESTATE_PROGRAM }) : undefined;
    this.verifier = new Verifier({
      acknowledgements: this.acknowledgements,
      ledger,
      random,
      ...(options.checkWakeUps === undefined ? {} : { checkWakeUps: options.checkWakeUps }),
    });
  }

  /** Starts the handlers. The experiment starts the engine itself. */
  static async begin(options: TestbedOptions): Promise<Testbed> {
    const testbed = new Testbed(options);
    await Promise.all([testbed.handlers.start(), testbed.#restateHandlers?.start()]);
    return testbed;
  }

  /** Registers the handlers with the engine. Call this once per data directory. */
  async register(engine: EngineProcess): Promise<void> {
    await engine.register(this.handlers.url);
    if (this.#restateHandlers !== undefined) await engine.register(this.#restateHandlers.url);
  }

  load(
    engine: EngineProcess,
    options: Partial<
      Pick<LoadOptions, "acknowledgements" | "clients" | "pauseMsMax" | "relayShare" | "onFailure">
    > = {},
  ): Load {
    this.#loads += 1;
    return new Load({
      ingressUrl: engine.ingressUrl,
      acknowledgements: this.acknowledgements,
      random: this.#random,
      name: `l${this.#loads}`,
      hasBothSdks: this.#restateHandlers !== undefined,
      ...options,
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.handlers.kill(), this.#restateHandlers?.kill()]);
  }
}
