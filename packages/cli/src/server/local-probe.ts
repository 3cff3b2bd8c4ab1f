/** Probes the server that this process's environment configures, such as the server in the same container. */
import { get as getPlain } from "node:http";
import { get as getSecure } from "node:https";
import { isIPv6 } from "node:net";
import { buffer } from "node:stream/consumers";

import { connect } from "@holdfast/client";

import type { CliEnv } from "../process-environment.ts";
import { loadServerConfig } from "./server-options.ts";

const LOOPBACK_BY_WILDCARD: ReadonlyMap<string, string> = new Map([
  ["0.0.0.0", "127.0.0.1"],
  ["::", "::1"],
]);

export async function probeLocalServer(state: "live" | "ready", environment: CliEnv): Promise<void> {
  const { values } = loadServerConfig({}, environment);
  const host = LOOPBACK_BY_WILDCARD.get(values["admin.host"]) ?? values["admin.host"];
  const address = `${isIPv6(host) ? `[${host}]` : host}:${values["admin.port"]}`;
  const scheme = values["admin.tls.certFile"] === "" ? "http" : "https";
  await connect({ adminUrl: `${scheme}://${address}`, fetch: getDirectly }).admin.probe(state);
}

/**
 * Uses no proxy, and accepts any certificate, because a server's certificate rarely names its loopback address. Sends no
 * headers, and so no token.
 */
function getDirectly(target: Parameters<typeof fetch>[0], init?: RequestInit): Promise<Response> {
  const { url } = new Request(target);
  const get = url.startsWith("https:") ? getSecure : getPlain;
  return new Promise((resolve, reject) => {
    const options = { rejectUnauthorized: false, agent: false, signal: init?.signal ?? undefined };
    get(url, options, (response) => {
      const headers = { "content-type": response.headers["content-type"] ?? "" };
      buffer(response)
        .then((body) => new Response(body, { status: response.statusCode ?? 500, headers }))
        .then(resolve, reject);
    }).on("error", reject);
  });
}
