/** Connects `LocalClient` to the engine that runs its operations. */

import type { Engine } from "../../runtime/index.ts";
import {
  type OperationArgs,
  type OperationContext,
  type OperationHost,
  type OperationName,
  type OperationOutput,
  runOperation,
} from "./client-operations.ts";
import { EmbeddedStreams } from "./local-streams.ts";

export interface ClientBackend {
  /** The engine whose tables this process reads. A replica replaces it after each term, and throws `not-ready` meanwhile. */
  readonly readable: Engine;
  readonly streams: EmbeddedStreams;
  /** Returns false once `readable` no longer returns this engine. Undefined if the engine is never replaced. */
  isReadable?(engine: Engine): boolean;
  /** Operations start in the order of these calls. May throw synchronously. */
  run<Name extends OperationName>(name: Name, ...args: OperationArgs<Name>): OperationOutput<Name>;
}

export function directBackend(
  engine: Engine,
  warn: (message: string) => void,
  host?: OperationHost,
): ClientBackend {
  const context: OperationContext = {
    engine,
    host,
    warn,
    recorded: [],
    propose: (body) => engine.propose(body),
  };
  return {
    readable: engine,
    streams: new EmbeddedStreams(engine),
    run: (name, ...args) => runOperation(context, name, args),
  };
}
