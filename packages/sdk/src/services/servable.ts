import {
  endpointOf,
  type EndpointClock,
  type EndpointHost,
  type HandlerEndpoint,
  type Servable,
} from "@holdfast/protocol";

import { inProcessEndpoint } from "../endpoint/in-process.ts";
import { inBackground, systemTimers, type Environment } from "../replay/environment.ts";
import { LeftExecutions } from "../replay/executions.ts";

/**
 * Adds the function that an embedded server uses to create an endpoint. The property is not enumerable, so a printed
 * definition shows only its handlers.
 */
export function servable<Parts extends object>(parts: Parts): Parts & Servable {
  return Object.defineProperty(parts, endpointOf, { value: endpointIn }) as Parts & Servable;
}

function endpointIn(
  definitions: readonly Servable[],
  { clock, log, release, interceptors, awaitedSchemas, isWatched }: EndpointHost = {},
): HandlerEndpoint {
  return inProcessEndpoint(
    definitions,
    { release, interceptors, ...(log === undefined ? {} : { log }) },
    // With a simulated clock, process exit is also simulated, so a restarted engine must not see the previous engine's
    // executions.
    clock === undefined
      ? {}
      : { ...timeOf(clock), left: new LeftExecutions(), awaitedSchemas, isWatched, isDevelopment: true },
  );
}

function timeOf(clock: EndpointClock): Partial<Environment> {
  return {
    now: () => clock.now(),
    elapsed: () => Math.floor(clock.elapsed()),
    timers: { set: (ms, callback) => clock.after(ms, callback) },
    trialTimers: systemTimers,
    inBackground,
  };
}
