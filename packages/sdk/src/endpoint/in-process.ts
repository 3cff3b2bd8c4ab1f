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
import { stableSchemaHash } from "../definition/schema-traits.ts";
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
    { ...endpointManifest(defined, ["in-process"], options), ...schemaHashesOf(defined) },
    release,
  );
  return {
    manifest,
    fetchesState: true,
    open: (start: StartMessage, engine: EngineSessionPort): SdkSessionPort =>
      programs.open(start, engine, environment),
    callingAttempt(): StartMessage | undefined {
      const { contexts } = environment;
      const owner = contexts?.step() === undefined ? contexts?.handler() : undefined;
      return owner instanceof HandlerSession && owner.environment.process === environment.process
        ? owner.start
        : undefined;
    },
  };
}

function schemaHashesOf(definitions: readonly ServiceSpec[]): Pick<EndpointManifest, "schemaHashes"> {
  const entries = definitions.flatMap(({ name: service, handlers }) => {
    const hashes = [...handlers.values()].flatMap(({ name: handler, input, promises, subscription }) =>
      [
        { name: "input", schema: input },
        ...Object.entries(promises ?? {}).map(([name, schema]) => ({ name, schema })),
        ...(subscription?.events ?? []),
      ].flatMap(({ name, schema }) => (schema ? [`${handler} ${name} ${stableSchemaHash(schema)}`] : [])),
    );
    return hashes.length === 0 ? [] : [[service, hashes.toSorted()] as const];
  });
  return entries.length === 0 ? {} : { schemaHashes: Object.fromEntries(entries) };
}
