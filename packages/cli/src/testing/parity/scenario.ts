/** The parts from which the parity application is built. */
import type { Client } from "@holdfast/client";
import {
  object,
  TerminalError,
  type Context,
  type ObjectContext,
  type Servable,
  type StandardSchema,
} from "@holdfast/sdk";

/** The methods that the HTTP client and the embedded engine have in common. */
export type Caller = Pick<
  Client,
  "call" | "send" | "workflow" | "promise" | "emit" | "emitAll" | "stream" | "resolveAwakeable"
>;

export type Scenario = {
  readonly name: string;
  readonly services?: readonly Servable[];
  /** `key` and `peer` are unused keys. The test runs each scenario once for each pair of partitions that they can belong to. */
  readonly run: (caller: Caller, key: string, peer: string) => Promise<unknown>;
  readonly expected: unknown;
};

/** Defines a scenario that runs as a handler of an object. */
export function inHandler(
  name: string,
  run: (ctx: ObjectContext, peer: string) => Promise<unknown>,
  expected: unknown,
): Scenario {
  const driver = object(name.replaceAll(/\W+/g, "-"), { run });
  return {
    name,
    services: [driver],
    run: (caller, key, peer) => caller.call(driver.run, key, peer),
    expected,
  };
}

export const text: StandardSchema<string> = {
  "~standard": {
    validate: (value) =>
      typeof value === "string" ? { value } : { issues: [{ message: "must be a string" }] },
  },
};

/** Returns the result, or else the cancellation reason or code of the failure. */
export async function outcomeOf(work: PromiseLike<unknown>): Promise<unknown> {
  try {
    return await work;
  } catch (error) {
    if (!(error instanceof TerminalError)) throw error;
    return { failed: error.cancelReason ?? error.code };
  }
}

/** Sends a value to a scenario. Scenarios wait for reports, so that no result depends on the speed of the machine. */
export function report(ctx: Context, invocationId: string, value: unknown): void {
  ctx.sendSignal(invocationId, "report", value);
}

export function nextReport<Value = unknown>(ctx: Context): Promise<Value> {
  return ctx.signal<Value>("report");
}
