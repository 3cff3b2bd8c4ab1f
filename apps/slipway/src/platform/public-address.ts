/** The settings that determine the URLs at which users reach applications. */

import { AppAddresses } from "../model/app-identity.ts";
import { isHostName, LOCAL_DOMAIN } from "../model/public-hosts.ts";
import { parseSettingValue, UsageError, type SettingSpec } from "./setting-spec.ts";

export interface PublicAddress {
  /** See `Machine.publicDomains`. */
  readonly publicDomains: readonly string[];
  /** The scheme and port of a proxy in front of the edge proxy. If undefined, clients connect to the edge proxy's port. */
  readonly publicProxy: { readonly scheme: Scheme; readonly port: number | undefined } | undefined;
}

type Scheme = "http" | "https";

const PORT_MAX = 65_535;

export const PUBLIC_URL_SETTINGS = {
  baseDomain: {
    flag: "--base-domain LIST",
    variable: "SLIPWAY_BASE_DOMAIN",
    help: "domains under which every environment gets a host name, such as apps.example; URLs use the first; default: localhost",
    read: readDomains,
    expected: 'comma-separated domains such as "apps.example", without a scheme, a wildcard or a port',
    standard: undefined,
  },
  publicScheme: {
    flag: "--public-scheme NAME",
    variable: "SLIPWAY_PUBLIC_SCHEME",
    help: '"http" or "https", if clients reach the base domain through another proxy or port; default: URLs use HTTP and the edge port',
    read: (text: string): Scheme | undefined => (text === "http" || text === "https" ? text : undefined),
    expected: '"http" or "https"',
    standard: undefined,
  },
  publicPort: {
    flag: "--public-port N",
    variable: "SLIPWAY_PUBLIC_PORT",
    help: "port in the URLs of the base domain; default: the standard port of --public-scheme",
    read: (text: string) => (/^[1-9]\d*$/.test(text) && Number(text) <= PORT_MAX ? Number(text) : undefined),
    expected: `an integer from 1 to ${PORT_MAX}`,
    standard: undefined,
  },
} as const satisfies Readonly<Record<string, SettingSpec<unknown>>>;

export function readPublicAddress(
  input: (name: keyof typeof PUBLIC_URL_SETTINGS) => string | undefined,
): PublicAddress {
  const publicDomains = parseSettingValue(PUBLIC_URL_SETTINGS.baseDomain, input("baseDomain")) ?? [];
  const scheme = parseSettingValue(PUBLIC_URL_SETTINGS.publicScheme, input("publicScheme"));
  const port = parseSettingValue(PUBLIC_URL_SETTINGS.publicPort, input("publicPort"));
  if (scheme === undefined && port !== undefined)
    throw new UsageError("--public-port requires a scheme: --public-scheme https");
  if (scheme !== undefined && publicDomains.length === 0)
    throw new UsageError(
      "--public-scheme requires a domain other than localhost: --base-domain apps.example",
    );
  return { publicDomains, publicProxy: scheme && { scheme, port } };
}

/** Returns the URL of a host name, without a trailing slash. */
export function urlOfHost(host: string, edgePort: number, proxy: PublicAddress["publicProxy"]): string {
  if (proxy === undefined || host.endsWith(`.${LOCAL_DOMAIN}`)) return `http://${host}:${edgePort}`;
  return `${proxy.scheme}://${host}${proxy.port === undefined ? "" : `:${proxy.port}`}`;
}

export function createAppAddresses({
  edgePort,
  publicProxy,
}: PublicAddress & { readonly edgePort: number }): AppAddresses {
  return new AppAddresses((host, port) => urlOfHost(host, port, publicProxy), edgePort);
}

/** Omits "localhost", which is always served. */
function readDomains(text: string): readonly string[] | undefined {
  const domains = text
    .split(",")
    .map((domain) => domain.trim().replace(/\.$/, "").toLowerCase())
    .filter((domain) => domain !== LOCAL_DOMAIN);
  // A top-level domain cannot be numeric. This also rejects IP addresses.
  const isValid = (domain: string): boolean => isHostName(`a.${domain}`) && !/(?:^|\.)\d+$/.test(domain);
  return domains.every(isValid) ? [...new Set(domains)] : undefined;
}
