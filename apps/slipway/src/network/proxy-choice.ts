/** Chooses the proxy for a request by the same rules as docker and kubectl. */

import { BlockList, isIP } from "node:net";

import { isLocalRegistry } from "../model/image-name.ts";

export type ProxyEnv = Readonly<Record<string, string | undefined>>;

const SCHEMES = ["http:", "https:", "socks5:", "socks5h:"];

/** The proxy that `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY` select. Loopback addresses never use one. */
export function selectProxy(url: URL, environment: ProxyEnv): URL | undefined {
  const variable = (name: string): string => environment[name] || environment[name.toLowerCase()] || "";
  const name = url.protocol === "https:" ? "HTTPS_PROXY" : "HTTP_PROXY";
  const value = variable(name);
  if (value === "" || isLocalRegistry(url.host)) return undefined;
  const exceptions = variable("NO_PROXY").toLowerCase().split(",");
  if (exceptions.some((entry) => matches(entry.trim(), url))) return undefined;
  return parseProxy(value.includes("://") ? value : `http://${value}`, name);
}

/** Parses a proxy URL. The error names `setting` but not its value, which may contain a password. */
export function parseProxy(value: string, setting: string): URL {
  const url = URL.parse(value);
  if (url !== null && SCHEMES.includes(url.protocol) && url.hostname !== "") return url;
  throw new Error(`${setting} must be an http, https or socks5 URL`);
}

/** The host name, or the IP address without brackets. */
export function unbracketedHost(url: URL): string {
  return url.hostname.replace(/^\[(.*)\]$/, "$1");
}

export function urlPort(url: URL): number {
  return Number(url.port || { "http:": 80, "https:": 443 }[url.protocol] || 1080);
}

/**
 * Returns whether a NO_PROXY entry matches. An entry is "*", an address, a CIDR range, or a domain including its subdomains.
 * A leading dot matches only subdomains.
 */
function matches(entry: string, url: URL): boolean {
  if (entry === "*") return true;
  const host = unbracketedHost(url);
  const [, bracketed, plain, port] = /^(?:\[(.*)\]|([^:]*))(?::(\d+))?$/.exec(entry) ?? [];
  if (port !== undefined && Number(port) !== urlPort(url)) return false;
  const name = bracketed ?? plain ?? entry;
  if (isIP(host) !== 0) return isInRange(host, name);
  const domain = name.replace(/^\*\./, ".");
  return domain.startsWith(".") ? host.endsWith(domain) : domain !== "" && `.${host}`.endsWith(`.${domain}`);
}

function isInRange(address: string, range: string): boolean {
  const [family, bitsMax] = isIP(address) === 4 ? (["ipv4", 32] as const) : (["ipv6", 128] as const);
  const [network = "", bits = String(bitsMax)] = range.split("/");
  if (isIP(network) !== isIP(address) || !/^\d+$/.test(bits) || Number(bits) > bitsMax) return false;
  const list = new BlockList();
  list.addSubnet(network, Number(bits), family);
  return list.check(address, family);
}
