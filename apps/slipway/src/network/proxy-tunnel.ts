import { once } from "node:events";
import { request as plainRequest, type IncomingMessage } from "node:http";
import { request as secureRequest } from "node:https";
import { connect, isIPv4, type Socket } from "node:net";
import { unescape } from "node:querystring";
import type { SecureContext } from "node:tls";

import { errorSummary } from "../model/error-messages.ts";
import { unbracketedHost, urlPort } from "./proxy-choice.ts";

const TIMEOUT_MS = 20_000;
const SOCKS = { version: 5, anonymous: 0, password: 2, connect: 1, ipv4: 1, domain: 3, ipv6: 4 };

/** Opens a tunnel to `target`. `secureContext` verifies an HTTPS proxy. Errors name the proxy, without its credentials. */
export async function openProxyTunnel(
  proxy: URL,
  target: URL,
  secureContext: SecureContext,
  abort: AbortSignal,
): Promise<Socket> {
  // The tunnel outlives the request that opens it, so the signal must not fire after the handshake.
  const handshake = new AbortController();
  const cancel = (): void => handshake.abort();
  const timer = setTimeout(cancel, TIMEOUT_MS);
  abort.addEventListener("abort", cancel);
  try {
    abort.throwIfAborted();
    return await (proxy.protocol.startsWith("socks")
      ? socksTunnel(proxy, target, handshake.signal)
      : httpTunnel(proxy, target, secureContext, handshake.signal));
  } catch (error) {
    const reason = handshake.signal.aborted ? "no response" : errorSummary(error);
    throw new Error(`the proxy ${proxy.host} failed: ${reason}`, { cause: error });
  } finally {
    clearTimeout(timer);
    abort.removeEventListener("abort", cancel);
  }
}

/** The `Authorization` value for the user and password of a URL. */
export function basicAuthorization({ username, password }: URL): string | undefined {
  if (username === "") return undefined;
  return `Basic ${Buffer.from(`${unescape(username)}:${unescape(password)}`).toString("base64")}`;
}

async function httpTunnel(proxy: URL, target: URL, secureContext: SecureContext, signal: AbortSignal) {
  const path = `${target.hostname}:${urlPort(target)}`;
  const authorization = basicAuthorization(proxy);
  const options = {
    method: "CONNECT",
    path,
    headers: { host: path, ...(authorization !== undefined && { "proxy-authorization": authorization }) },
    // Without this, Node would verify the proxy's certificate against the Host header.
    servername: isIPv4(proxy.hostname) || proxy.hostname.startsWith("[") ? "" : proxy.hostname,
    agent: false,
    secureContext,
    signal,
  };
  const request = (proxy.protocol === "https:" ? secureRequest : plainRequest)(proxy.origin, options).end();
  const [{ statusCode }, socket] = (await once(request, "connect")) as [IncomingMessage, Socket];
  if (statusCode === 200) return socket;
  socket.destroy();
  throw new Error(`it responded with ${statusCode}`);
}

/** Opens a SOCKS5 tunnel (RFC 1928), with optional password authentication (RFC 1929). The proxy resolves host names. */
async function socksTunnel(proxy: URL, target: URL, signal: AbortSignal): Promise<Socket> {
  const socket = connect({ host: unbracketedHost(proxy), port: urlPort(proxy), signal });
  const closed = once(socket, "close").then(() => Promise.reject(new Error("it closed the connection")));
  closed.catch(() => undefined); // Only a failure during the handshake matters.
  const read = async (bytes: number): Promise<Buffer> => {
    for (;;) {
      const data = socket.read(bytes) as Buffer | null;
      if (data?.length === bytes) return data;
      await Promise.race([once(socket, "readable"), closed]);
    }
  };
  const counted = (text: string): number[] => [Buffer.byteLength(text), ...Buffer.from(text)];
  try {
    const methods = [SOCKS.anonymous, ...(proxy.username === "" ? [] : [SOCKS.password])];
    socket.write(Buffer.of(SOCKS.version, methods.length, ...methods));
    const [, method] = await read(2);
    if (method === SOCKS.password) {
      socket.write(Buffer.of(1, ...counted(unescape(proxy.username)), ...counted(unescape(proxy.password))));
      if ((await read(2))[1] !== 0) throw new Error("it rejected the user name or password");
    } else if (method !== SOCKS.anonymous) throw new Error("it requires authentication");
    const [host, port] = [unbracketedHost(target), urlPort(target)];
    const address = isIPv4(host)
      ? [SOCKS.ipv4, ...host.split(".").map(Number)]
      : [SOCKS.domain, ...counted(host)];
    socket.write(Buffer.of(SOCKS.version, SOCKS.connect, 0, ...address, port >> 8, port & 0xff));
    const [, reply, , type, first = 0] = await read(5);
    if (reply !== 0) throw new Error(`it could not connect (SOCKS reply ${reply})`);
    // Skip the rest of the bound address and its port.
    await read((type === SOCKS.ipv4 ? 3 : type === SOCKS.ipv6 ? 15 : first) + 2);
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}
