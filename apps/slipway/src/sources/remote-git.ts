/** Runs Git against a connected repository. The token exists only in the environment of that one command. */

import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { getCACertificates } from "node:tls";

import { errorSummary } from "../model/error-messages.ts";
import { selectProxy, type ProxyEnv } from "../network/proxy-choice.ts";
import { PROCESS_OWNER_ENV_VAR } from "../processes/orphans.ts";
import { runGit } from "./run-git.ts";

const OUTPUT_BYTES_MAX = 65_536;
const MESSAGE_LENGTH_MAX = 500;

export class GitFetchError extends Error {
  override readonly name = "GitFetchError";
}

export interface GitRemote {
  readonly url: string;
  /** The value of the Authorization header. Absent for a server that must not receive the connection's token. */
  readonly authorization?: string;
}

interface RemoteGitOptions {
  readonly remote: GitRemote;
  /** A private directory, which Git uses as its repository. */
  readonly directory: string;
  readonly dataDirectory: string;
  readonly environment: ProxyEnv;
  readonly timeoutMs: number;
  /** How long a transfer may receive nothing. A provider that is still preparing the pack also sends next to nothing. */
  readonly stallSeconds: number;
  readonly signal: AbortSignal;
}

/** @throws GitFetchError, or the reason of `signal`. */
export async function runRemoteGit(args: readonly string[], options: RemoteGitOptions): Promise<string> {
  const { remote, directory, dataDirectory, timeoutMs, signal } = options;
  const settings = Object.entries(await remoteSettings(options));
  const environment: Record<string, string> = {
    GIT_DIR: directory,
    GIT_ALLOW_PROTOCOL: "http:https",
    GIT_CONFIG_COUNT: String(settings.length),
    [PROCESS_OWNER_ENV_VAR]: dataDirectory, // After a crash, the next start ends the command.
  };
  for (const [index, [key, value]] of settings.entries()) {
    environment[`GIT_CONFIG_KEY_${index}`] = key;
    environment[`GIT_CONFIG_VALUE_${index}`] = value;
  }
  const timeout = AbortSignal.timeout(timeoutMs);
  try {
    const limits = { outputBytesMax: OUTPUT_BYTES_MAX, signal: AbortSignal.any([signal, timeout]) };
    return await runGit(args, { environment, ...limits });
  } catch (error) {
    signal.throwIfAborted();
    if (timeout.aborted)
      throw new GitFetchError(`git ${args[0]} timed out after ${timeoutMs / 1_000} seconds.`);
    throw new GitFetchError(redactCredentials(errorSummary(error), remote).slice(0, MESSAGE_LENGTH_MAX));
  }
}

async function remoteSettings({
  remote,
  directory,
  environment,
  stallSeconds,
}: RemoteGitOptions): Promise<Record<string, string>> {
  const url = new URL(remote.url);
  const proxy = selectProxy(url, environment);
  const settings = {
    ...(remote.authorization !== undefined && {
      "http.extraHeader": `Authorization: ${remote.authorization}`,
    }),
    "http.followRedirects": "false",
    "http.proxy": proxy?.href ?? "",
    "http.lowSpeedLimit": "1", // Bytes per second.
    "http.lowSpeedTime": String(stallSeconds),
    "credential.helper": "",
    "fetch.unpackLimit": "1", // Keeps the download in one file, whose size can be monitored.
  };
  if (url.protocol !== "https:" && proxy?.protocol !== "https:") return settings;
  // Git must trust the same authorities as the API client, including NODE_EXTRA_CA_CERTS.
  const bundle = join(directory, "authorities.pem");
  await writeFile(bundle, [...getCACertificates("default"), ...getCACertificates("system")].join("\n"));
  return { ...settings, "http.sslCAInfo": bundle, "http.proxySSLCAInfo": bundle };
}

/** Git prints the body of an error response, which can quote the credentials. */
export function redactCredentials(message: string, { authorization }: GitRemote): string {
  if (authorization === undefined) return message;
  const [scheme, credentials = ""] = authorization.split(" ");
  const decoded = scheme === "Basic" ? Buffer.from(credentials, "base64").toString() : credentials;
  const token = decoded.slice(decoded.indexOf(":") + 1);
  return message.replaceAll(credentials, "[redacted]").replaceAll(token, "[redacted]");
}
