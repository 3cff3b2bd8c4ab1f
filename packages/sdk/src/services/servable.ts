import {
  endpointOf,
  type EndpointClock,
  type EndpointHost,
  type HandlerEndpoint,
  type Servable,
} from "@holdfast/protocol";

import { inProcessEndpoint } from "../endpoint/in-process.ts";
import { systemTimers, type Environment } from "../replay/environment.ts";
import { LeftExecutions } from "../replay/executions.ts";

/**
 * Adds the function with which an embedded server makes an endpoint. Not enumerable, so that a printed definition shows only its
 * handlers.
 */
export function servable<Parts extends object>(parts: Parts): Parts & Servable {
  return Object.defineProperty(parts, endpointOf, { value: endpointIn }) as Parts & Servable;
}

function endpointIn(
  definitions: readonly Servable[],
  { clock, log, awaitedSchemas, isWatched }: EndpointHost = {},
): HandlerEndpoint {
  return inProcessEndpoint(
    definitions,
    log === undefined ? {} : { log },
    // With a simulated clock, the end of the process is simulated too: a restarted engine must not find executions of the one
    // before.
    clock === undefined ? {} : { ...timeOf(clock), left: new LeftExecutions(), awaitedSchemas, isWatched },
  );
}

function timeOf(clock: EndpointClock): Partial<Environment> {
  return {
    now: () => clock.now(),
    elapsed: () => Math.floor(clock.elapsed()),
    timers: { set: (ms, callback) => clock.after(ms, callback) },
    trialTimers: systemTimers,
  };
}
