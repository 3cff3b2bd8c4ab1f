/** Runs one handler against a fake engine, for tests of session behavior. */
import { decodeValue, MessageType, type Failure, type LogEntry, type SdkMessage } from "@holdfast/protocol";

import type { Context } from "../context.ts";
import { inProcessEndpoint } from "../endpoint/in-process.ts";
import type { Environment, SessionOptions } from "../replay/environment.ts";
import { OrphanedExecutions } from "../replay/step-executions.ts";
import { service } from "../services/service.ts";
import { FakeEngine, type AttemptEnd, type FakeEngineOptions } from "./fake-engine.ts";

export interface Driven {
  readonly engine: FakeEngine;
  readonly logged: LogEntry[];
  /** The delays that were requested from the timers, in milliseconds. */
  readonly delays: number[];
}

export interface DriveOptions {
  readonly service?: { readonly cancellation?: "strict" };
  readonly engine?: Partial<FakeEngineOptions>;
  readonly session?: SessionOptions;
  readonly environment?: Partial<Environment>;
}

/** Creates an engine for a plain handler. Timers fire almost immediately, regardless of their delay. */
export function drive(run: (ctx: Context, input: string) => unknown, options: DriveOptions = {}): Driven {
  const logged: LogEntry[] = [];
  const delays: number[] = [];
  const endpoint = inProcessEndpoint(
    [service("tested", options.service ?? {}, { run })],
    { log: (entry) => logged.push(entry), ...options.session },
    {
      now: () => 1_000_000,
      elapsed: () => 0,
      left: new OrphanedExecutions(),
      timers: {
        set: (ms, callback) => {
          delays.push(ms);
          const handle = setImmediate(callback);
          return () => clearImmediate(handle);
        },
      },
      ...options.environment,
    },
  );
  return {
    engine: new FakeEngine({ endpoint, service: "tested", handler: "run", ...options.engine }),
    logged,
    delays,
  };
}

/** Returns the value of a completed invocation. Fails the test for any other result. */
export function valueOf(end: AttemptEnd): unknown {
  if (end.kind === "completed" && end.result.kind === "value") return decodeValue(end.result.value);
  throw new Error(`not completed with a value: ${JSON.stringify(end)}`);
}

export function failureIn(end: AttemptEnd): Failure {
  if (end.kind === "completed" && end.result.kind === "failure") return end.result.failure;
  throw new Error(`not completed with a failure: ${JSON.stringify(end)}`);
}

/** Returns the error message of a failed attempt. */
export function errorIn(end: AttemptEnd): Extract<AttemptEnd, { readonly kind: "failed" }>["error"] {
  if (end.kind === "failed") return end.error;
  throw new Error(`not failed: ${JSON.stringify(end)}`);
}

export function proposals(sent: readonly SdkMessage[]): readonly unknown[] {
  return sent.flatMap((message) =>
    message.type === MessageType.ProposeRunCompletion && message.result.kind === "value"
      ? [decodeValue(message.result.value)]
      : [],
  );
}
