import {
  HANDLER_OPTIONS,
  HOLDFAST_VERSION,
  type EndpointManifest,
  type Interceptor,
  NEW_SEEDS_MANIFEST_FIELD,
  STATE_MANIFEST_FIELD,
} from "@holdfast/protocol";

import { checkFailureHandlers } from "../definition/failure-options.ts";
import { manifestsWithFormerNames } from "../definition/former-names.ts";
import { serviceManifest, type ServiceSpec } from "../definition/runtime-definition.ts";
import { stateManifest } from "../definition/state-declaration.ts";
import type { ValueCodec } from "../replay/environment.ts";

/** Returns the manifest of an endpoint that serves these definitions. */
export function endpointManifest(
  definitions: readonly ServiceSpec[],
  wires: EndpointManifest["wires"],
  {
    interceptors,
    codec,
  }: { readonly interceptors?: readonly Interceptor[] | undefined; readonly codec?: ValueCodec } = {},
): EndpointManifest {
  const services = definitions.map((definition) => serviceManifest(definition, codec === undefined));
  return {
    wires,
    sdk: `holdfast-sdk-typescript/${HOLDFAST_VERSION}`,
    runtime: runtimeName(),
    signalsToNewest: true,
    tellsAwaited: true,
    keepsKeys: true,
    takesPassed: true,
    takesFailures: true,
    takesKeptCommands: true,
    takesNewSeeds: true,
    judges: true,
    readsTestTime: true,
    ...(interceptors?.[0] === undefined ? {} : { needsTrace: true }),
    services: checkFailureHandlers(manifestsWithFormerNames(services)),
    ...stateManifest(definitions),
  };
}

/** Omits the fields that the server has not asked for. See `ACCEPTS_RELEASE_HEADER` and `STATE_MANIFEST_FIELD`. */
export function discoveryManifest(
  manifest: EndpointManifest,
  acceptsRelease: boolean,
  accepted: string,
): EndpointManifest {
  const result = { ...manifest };
  if (!acceptsRelease) delete result.release;
  if (!acceptedFields(accepted).includes(STATE_MANIFEST_FIELD)) delete result.state;
  if (!acceptedFields(accepted).includes(NEW_SEEDS_MANIFEST_FIELD)) delete result.takesNewSeeds;
  return result;
}

function acceptedFields(header: string): string[] {
  return header.split(",").map((field) => field.trim());
}

interface RuntimeGlobals {
  readonly process?: { readonly versions?: { readonly node?: string } };
  readonly Bun?: { readonly version: string };
  readonly Deno?: { readonly version: { readonly deno: string } };
}

function runtimeName(): string {
  const { process, Bun, Deno } = globalThis as RuntimeGlobals;
  if (Bun !== undefined) return `bun/${Bun.version}`;
  if (Deno !== undefined) return `deno/${Deno.version.deno}`;
  return process?.versions?.node === undefined ? "unknown" : `node/${process.versions.node}`;
}

// Prevents the registration of an endpoint with a server that would ignore some of its options.

/** Returns the body of the rejection, if there is one. `accepted` is the value of `ACCEPTS_OPTIONS_HEADER`. */
export function oldServerRejection(
  { services }: EndpointManifest,
  accepted: string,
): { readonly message: string } | undefined {
  const fields = acceptedFields(accepted);
  const missing = HANDLER_OPTIONS.filter(
    ({ field, isNegotiated }) =>
      isNegotiated === true &&
      !fields.includes(field) &&
      services.some(({ handlers }) => handlers.some((handler) => field in handler)),
  ).map(({ name }) => name);
  if (missing.length === 0) {
    if (accepted === "") warnOfUnconfirmedOptions(services);
    return undefined;
  }
  const message = `The server that requested /discover does not support these handler options: ${missing.join(", ")}. Upgrade the server.`;
  // A server reports only the status of the response.
  console.warn(`holdfast: ${message}`);
  return { message };
}

/** Some servers that send no `ACCEPTS_OPTIONS_HEADER` support these options. The request does not show which, so none is rejected. */
function warnOfUnconfirmedOptions(services: EndpointManifest["services"]): void {
  const used = ["on", "idempotencyHeader"].filter((field) =>
    services.some(({ handlers }) => handlers.some((handler) => field in handler)),
  );
  if (used.length === 0) return;
  console.warn(
    `holdfast: The server that requested /discover is older than this SDK, and may ignore these handler options: ${used.join(", ")}. ` +
      "Events would then start nothing, and a repeated delivery would run twice. Upgrade the server.",
  );
}
