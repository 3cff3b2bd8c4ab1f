/**
 * Runs the replay checks that precede restarts, with the product's SDK.
 *
 * SDK-7: A replay check executes no step, and sends the engine only its verdict, so it causes no record.
 */

import {
  MessageType,
  REPLAY_VERDICT_CODE,
  type EngineSessionPort,
  type SdkSessionPort,
  type Servable,
  type StartMessage,
} from "@holdfast/protocol";
import { HandlerRegistry, toRuntimeDefinitions } from "@holdfast/sdk/internals";

import type { ProgramHost } from "../programs/host.ts";

type Environment = Parameters<HandlerRegistry["open"]>[2];

export type ReplayCheckSetup = {
  /** The same code as for attempts, with the host from `replayCheckHost`. */
  readonly services: readonly Servable[];
  readonly violated: ProgramHost["violated"];
  readonly onVerdict: () => void;
};

/**
 * Returns the host for the code that a replay check runs. A check can have the ID and the attempt number of a real attempt, and
 * its look-ahead invents results. Its reads and verbs are therefore not reported, and it consumes no planned failure.
 */
export function replayCheckHost(host: ProgramHost): ProgramHost {
  return {
    ...host,
    verb: () => {},
    saw: () => {},
    fails: () => false,
    stepBegan: ({ invocation, name }) => {
      host.violated("SDK-7", invocation, `a replay check executed step ${JSON.stringify(name)}`);
      return { stopped: () => {}, ended: () => {} };
    },
  };
}

/** Serves attempts like its base class, and replay checks with the code in `checks`. */
export class ObservedRegistry extends HandlerRegistry {
  readonly #checks: ReplayCheckSetup;
  readonly #checkRegistry: HandlerRegistry;

  constructor(definitions: ReturnType<typeof toRuntimeDefinitions>, checks: ReplayCheckSetup) {
    super(definitions);
    this.#checks = checks;
    this.#checkRegistry = new HandlerRegistry(toRuntimeDefinitions(checks.services));
  }

  override open(
    start: StartMessage,
    engine: EngineSessionPort,
    environment: Environment,
    waitForTick?: () => Promise<void>,
  ): SdkSessionPort {
    if (start.isTrial !== true) return super.open(start, engine, environment, waitForTick);
    const { violated, onVerdict } = this.#checks;
    const observed: EngineSessionPort = {
      receive: (message) => {
        if (message.type === MessageType.Error && message.code === REPLAY_VERDICT_CODE) onVerdict();
        else violated("SDK-7", start.invocationId, `a replay check sent a message of type ${message.type}`);
        engine.receive(message);
      },
      closed: (reason) => engine.closed(reason),
    };
    return this.#checkRegistry.open(start, observed, environment, waitForTick);
  }
}
