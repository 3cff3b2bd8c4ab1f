/** Certificates for a registry, from the `certs.d` folders of Docker and podman. */

import { readdir, readFile } from "node:fs/promises";
import { homedir } from "node:os";
import { join } from "node:path";

import type { TlsSettings } from "../network/outbound-request.ts";
import type { ProxyEnv } from "../network/proxy-choice.ts";
import { imageDenied } from "./manifests.ts";

/**
 * Reads the folders named after the registry. `*.crt` files are certificate authorities. The first `*.cert` file is the client
 * certificate, and its key is the `*.key` file of the same name.
 *
 * @throws TerminalError "registry_denied" if a file cannot be read.
 */
export async function readRegistryCerts(registry: string, environment: ProxyEnv): Promise<TlsSettings> {
  const home = environment["HOME"] || homedir();
  const roots = [".config/containers", ".config/docker", ".docker"].map((folder) => join(home, folder));
  const files: string[] = [];
  for (const root of [...roots, "/etc/containers", "/etc/docker"])
    for (const name of new Set([registry, registry.replace(/:443$/, "")])) {
      const folder = join(root, "certs.d", name);
      // Skip unreadable directories, because /etc/docker is often readable only by root. If a required certificate is
      // missing as a result, the TLS handshake fails.
      const names = await readdir(folder).catch((): string[] => []);
      for (const file of names.toSorted()) files.push(join(folder, file));
    }
  const authorities = await Promise.all(files.filter((file) => file.endsWith(".crt")).map(read));
  const client = files.find((file) => file.endsWith(".cert"));
  return {
    extraCa: authorities.join("\n"),
    ...(client && { cert: await read(client), key: await read(client.replace(/\.cert$/, ".key")) }),
  };
}

function read(file: string): Promise<string> {
  return readFile(file, "utf8").catch(({ code }: NodeJS.ErrnoException) => {
    throw imageDenied(`${file} cannot be read (${code}). Make it readable by the user that runs Slipway.`);
  });
}
