/** Selects the invocations for a command: by ids, by id prefixes, or by an address and filters. */
import { HoldfastClientError, type Client } from "@holdfast/client";
import type { InvocationFilter, ServiceInfo } from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";
import { parseFilterFlags, cliOptionForFilter, type CliFilterValues } from "./filter-options.ts";

export type InvocationSelection =
  | { readonly kind: "ids"; readonly ids: readonly string[] }
  | { readonly kind: "filter"; readonly filter: InvocationFilter };

export const ID_PREFIX = "inv_";

export const CALL_SELECTOR_HELP =
  "invocation ID or ID prefix (inv_1…), or service, service/handler, service/key or service/key/handler";

export async function readCallSelection(
  args: readonly string[],
  options: Partial<CliFilterValues>,
  scope: { readonly client: Client; readonly now: number },
): Promise<InvocationSelection> {
  const filter = parseFilterFlags(options, scope.now);
  const ids = args.filter((arg) => arg.startsWith(ID_PREFIX));
  const [address, other] = args.filter((arg) => !arg.startsWith(ID_PREFIX));
  if (ids.length > 0) {
    if (address !== undefined) throw mixedArgsError(`"${address}"`);
    const [name] = Object.keys(filter);
    if (name !== undefined) throw mixedArgsError(`--${cliOptionForFilter(name)}`);
    return { kind: "ids", ids: [...new Set(ids)] };
  }
  if (other !== undefined) {
    throw usageError(`Only one address is allowed, but got "${address}" and "${other}"`, {
      hint: "Specify one address, or several IDs.",
    });
  }
  if (address === undefined) return { kind: "filter", filter };
  return {
    kind: "filter",
    filter: mergeFilters((await parseCallAddress(address, scope.client)).filter, filter),
  };
}

/**
 * Converts an address to a filter. The meaning of an address depends on the service, because a plain service has no keys and
 * a key can have the same name as a handler. `info` is absent if the address is only the name of a service.
 */
export async function parseCallAddress(
  address: string,
  client: Client,
): Promise<{ readonly filter: InvocationFilter; readonly info?: ServiceInfo }> {
  const [service = "", ...rest] = address.split("/");
  if (service === "" || rest.at(-1) === "")
    throw usageError(`"${address}" is not a valid address`, { hint: `Specify an ${CALL_SELECTOR_HELP}.` });
  if (rest.length === 0) return { filter: { service } };
  const info = await client.admin.services.get(service).catch((error: unknown) => {
    if (!(error instanceof HoldfastClientError) || error.code !== "service-not-found") throw error;
    throw usageError(
      `No deployment serves "${service}", so it is unclear whether "${rest.join("/")}" is a key or a handler`,
      {
        hint: `Use --service ${service} --key … or --service ${service} --handler …`,
      },
    );
  });
  return { filter: invocationFilterForTarget(info, rest), info };
}

/**
 * Treats the last segment as the handler if the service has a handler with that name. Everything before it is the key,
 * including slashes.
 */
export function invocationFilterForTarget(info: ServiceInfo, rest: readonly string[]): InvocationFilter {
  const { name: service, kind } = info;
  const last = rest.at(-1) ?? "";
  const isHandler = info.handlers.some(({ name }) => name === last);
  if (kind === "service") {
    if (rest.length === 1 && isHandler) return { service, handler: last };
    throw usageError(`Service "${service}" has no handler "${rest.join("/")}"`, {
      meant: { word: rest.join("/"), candidates: info.handlers.map(({ name }) => name) },
      hint: `Available handlers: ${info.handlers.map(({ name }) => name).join(", ")}. For a removed handler, use --service ${service} --handler ${rest.join("/")}`,
    });
  }
  if (!isHandler) return { service, key: rest.join("/") };
  if (rest.length === 1) return { service, handler: last };
  return { service, key: rest.slice(0, -1).join("/"), handler: last };
}

function mergeFilters(address: InvocationFilter, options: InvocationFilter): InvocationFilter {
  for (const name of ["service", "handler", "key"] as const) {
    if (address[name] === undefined || options[name] === undefined) continue;
    throw usageError(`The address already contains the ${name}, so --${name} cannot be used`, {
      hint: `Omit --${name}.`,
    });
  }
  return { ...address, ...options };
}

function mixedArgsError(what: string): Error {
  return usageError(`IDs cannot be combined with ${what}`, {
    hint: "Specify either IDs, or an address and filters.",
  });
}
