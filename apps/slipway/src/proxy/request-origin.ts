import type { IncomingMessage } from "node:http";
import { BlockList, isIP } from "node:net";
import { TLSSocket } from "node:tls";

export interface RequestOrigin {
  readonly address: string;
  /** The X-Forwarded-For value: the client's address, preceded by any earlier addresses that a trusted proxy listed. */
  readonly addresses: string;
  readonly host: string;
  readonly protocol: string;
  /** The Forwarded header, which carries the same information. */
  readonly forwarded: string;
  /** True if the connection's peer is a trusted proxy. */
  readonly isFromProxy: boolean;
  /** See `EdgeListenConfig.trustedHeaders`. */
  readonly trustedHeaders: readonly string[];
}

/** Parses the trusted proxies, given as addresses or as networks such as 10.0.0.0/8. Throws if an entry is neither. */
export function parseTrustedProxies(entries: readonly string[]): BlockList {
  const trusted = new BlockList();
  for (const entry of entries) {
    const [address = "", bits] = entry.split("/");
    const version = isIP(address);
    const length = Number(bits ?? (version === 6 ? 128 : 32));
    if (version === 0 || !Number.isInteger(length) || length < 0 || length > (version === 6 ? 128 : 32)) {
      throw new RangeError(`"${entry}" is neither an IP address nor a network such as 10.0.0.0/8`);
    }
    trusted.addSubnet(address, length, version === 6 ? "ipv6" : "ipv4");
  }
  return trusted;
}

/** Determines a request's origin from the connection, or from the forwarding headers if the peer is a trusted proxy. */
export function resolveClientOrigin(
  request: IncomingMessage,
  trusted: BlockList,
  trustedHeaders: readonly string[] = [],
): RequestOrigin {
  const { headers, socket } = request;
  const peer = plainAddress(socket.remoteAddress ?? "");
  const own = { host: headers.host ?? "", protocol: socket instanceof TLSSocket ? "https" : "http" };
  if (!isTrusted(peer, trusted))
    return origin({ ...own, address: peer, addresses: peer, isFromProxy: false, trustedHeaders });
  const reported = parseForwarded(headers.forwarded);
  const addresses = joinHeader(headers["x-forwarded-for"]) ?? reported.addresses ?? peer;
  return {
    ...origin({
      address: clientAddress(addresses, trusted),
      addresses,
      host: joinHeader(headers["x-forwarded-host"]) ?? reported.host ?? own.host,
      protocol: joinHeader(headers["x-forwarded-proto"]) ?? reported.protocol ?? own.protocol,
      isFromProxy: true,
      trustedHeaders,
    }),
    ...(headers.forwarded === undefined ? {} : { forwarded: headers.forwarded }),
  };
}

function origin(info: Omit<RequestOrigin, "forwarded">): RequestOrigin {
  const { address, host, protocol } = info;
  const name = isIP(address) === 6 ? `"[${address}]"` : address || "unknown";
  const forwarded = `for=${name};host="${host.replaceAll(/["\\]/g, "")}";proto=${protocol}`;
  return { ...info, forwarded };
}

/** Returns the last address that is not a trusted proxy. The client can forge the addresses before it. */
function clientAddress(addresses: string, trusted: BlockList): string {
  const all = addresses.split(",").map((address) => plainAddress(address.trim()));
  return all.findLast((address) => !isTrusted(address, trusted)) ?? all[0] ?? "";
}

function isTrusted(address: string, trusted: BlockList): boolean {
  const version = isIP(address);
  return version !== 0 && trusted.check(address, version === 6 ? "ipv6" : "ipv4");
}

/** Converts an IPv4-mapped IPv6 address to plain IPv4 notation. */
function plainAddress(address: string): string {
  return address.startsWith("::ffff:") && address.includes(".") ? address.slice("::ffff:".length) : address;
}

/** Parses the client's addresses, host and protocol from the Forwarded header (RFC 7239). */
function parseForwarded(header = ""): { addresses?: string; host?: string; protocol?: string } {
  const values = (name: string): readonly string[] =>
    [...header.matchAll(new RegExp(`(?:^|[;,\\s])${name}=(?:"([^"]*)"|([^;,\\s]*))`, "gi"))].map(
      ([, quoted, plain]) => quoted ?? plain ?? "",
    );
  const addresses = values("for").map((address) => address.replace(/^\[(.*)\](:\d+)?$/, "$1"));
  const [host] = values("host");
  const [protocol] = values("proto");
  return {
    ...(addresses.length === 0 ? {} : { addresses: addresses.join(", ") }),
    ...(host === undefined ? {} : { host }),
    ...(protocol === undefined ? {} : { protocol }),
  };
}

/** Joins the values of a repeated header. Returns undefined if the header is missing or blank. */
function joinHeader(header: string | readonly string[] | undefined): string | undefined {
  const text = typeof header === "object" ? header.join(", ") : header;
  return text === undefined || text.trim() === "" ? undefined : text;
}
