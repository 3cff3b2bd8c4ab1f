import {
  ENDPOINT_FACTORY_KEY,
  type EndpointClock,
  type EmbeddedHostDeps,
  type HandlerEndpoint,
  type Servable,
} from "@holdfast/protocol";

import { inProcessEndpoint } from "../endpoint/in-process.ts";
import { setBackgroundTimer, systemTimers, type Environment } from "../replay/environment.ts";
import { OrphanedExecutions } from "../replay/step-executions.ts";

/**
 * Adds the function that an embedded server uses to create an endpoint. The property is not enumerable, so a printed
 * definition shows only its handlers.
 */
export function toServable<Parts extends object>(parts: Parts): Parts & Servable {
  return Object.defineProperty(parts, ENDPOINT_FACTORY_KEY, { value: createEndpoint }) as Parts & Servable;
}

function createEndpoint(
  definitions: readonly Servable[],
  { clock, log, release, interceptors, awaitedSchemas, isWatched, warnings }: EmbeddedHostDeps = {},
): HandlerEndpoint {
  return inProcessEndpoint(
    definitions,
    { release, interceptors, ...(log === undefined ? {} : { log }) },
    // With a simulated clock, process exit is also simulated, so a restarted engine must not see the previous engine's
    // executions.
    clock === undefined
      ? {}
      : {
          ...clockOverrides(clock),
          left: new OrphanedExecutions(),
          awaitedSchemas,
          isWatched,
          isDevelopment: warnings !== false,
        },
  );
}

function clockOverrides(clock: EndpointClock): Partial<Environment> {
  return {
    now: () => clock.now(),
    elapsed: () => Math.floor(clock.elapsed()),
    timers: { set: (ms, callback) => clock.after(ms, callback) },
    trialTimers: systemTimers,
    inBackground: setBackgroundTimer,
  };
}
