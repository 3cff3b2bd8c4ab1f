/** Serves handlers inside the server's own process. Messages are passed as objects, without encoding or sockets. */
import {
  warnOfUnknownOptions,
  type EndpointManifest,
  type EngineSessionPort,
  type HandlerEndpoint,
  type SdkSessionPort,
  type Servable,
  type StartMessage,
} from "@holdfast/protocol";

import { type ServiceSpec, toRuntimeDefinitions } from "../definition/runtime-definition.ts";
import { schemaTraits } from "../definition/schema-traits.ts";
import {
  defaultSessionEnvironment,
  SESSION_OPTION_KEYS,
  type Environment,
  type SessionOptions,
} from "../replay/environment.ts";
import { HandlerSession } from "../replay/session.ts";
import { HandlerRegistry } from "./handler-table.ts";
import { endpointManifest } from "./manifest.ts";
import { manifestWithRelease } from "./release-name.ts";

/**
 * Creates an endpoint for a server in the same process. `Holdfast.open` does this automatically. Call this function only to
 * set options, or to drive handlers in your own tests.
 *
 * @param overrides Replaces the clock, the timers or the scheduling order, for tests and simulators.
 * @throws TypeError if a value is not a definition or two definitions have the same name. UsageError if an option is
 * invalid.
 */
export function inProcessEndpoint(
  definitions: readonly Servable[],
  { release, ...options }: SessionOptions & { readonly release?: string | undefined } = {},
  overrides: Partial<Environment> = {},
): HandlerEndpoint {
  warnOfUnknownOptions(options, { ...SESSION_OPTION_KEYS, release: true }, "inProcessEndpoint");
  const defined = toRuntimeDefinitions(definitions);
  const programs = new HandlerRegistry(defined, options.interceptors);
  const environment = defaultSessionEnvironment(options, overrides);
  const manifest: EndpointManifest = manifestWithRelease(
    { ...endpointManifest(defined, ["in-process"], options.interceptors), ...eventSchemasOf(defined) },
    release,
  );
  return {
    manifest,
    open: (start: StartMessage, engine: EngineSessionPort): SdkSessionPort =>
      programs.open(start, engine, environment),
    callingAttempt(): StartMessage | undefined {
      const { contexts } = environment;
      const owner = contexts?.step() === undefined ? contexts?.handler() : undefined;
      return owner instanceof HandlerSession && owner.environment === environment ? owner.start : undefined;
    },
  };
}

function eventSchemasOf(definitions: readonly ServiceSpec[]): Pick<EndpointManifest, "eventSchemas"> {
  const entries = definitions.flatMap(({ name: service, handlers }) => {
    const fingerprints = [...handlers.values()]
      .flatMap(({ subscription }) => subscription?.events ?? [])
      .flatMap(({ name, schema }) =>
        schema === undefined ? [] : [`${name} ${schemaTraits(schema).fingerprint}`],
      );
    return fingerprints.length === 0 ? [] : [[service, fingerprints.toSorted()] as const];
  });
  return entries.length === 0 ? {} : { eventSchemas: Object.fromEntries(entries) };
}
