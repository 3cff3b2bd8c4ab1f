import { X509Certificate, createPrivateKey, type KeyObject } from "node:crypto";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";

import { messageWithoutCauses } from "../../model/error-messages.ts";
import type { Certificate } from "../edge-listener.ts";

/** Larger files cannot be certificates or keys. */
const FILE_BYTES_MAX = 262_144;
const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;
const KEY = /-----BEGIN [A-Z ]*PRIVATE KEY-----[^-]+-----END [A-Z ]*PRIVATE KEY-----/g;

export interface FoundCertificates {
  readonly certificates: readonly Certificate[];
  /** Files that cannot be used, and why. */
  readonly problems: readonly FileProblem[];
}

interface FileProblem {
  readonly message: string;
  /** The host names that the file would cover. */
  readonly hosts: readonly string[];
}

interface Chain {
  readonly path: string;
  readonly pem: string;
  readonly length: number;
  readonly leaf: X509Certificate;
}

/**
 * Reads the certificates and private keys in a directory and its immediate subdirectories. File names do not matter: keys
 * are matched to certificates by public key. Directories created by certbot and similar tools therefore work unchanged.
 */
export function readCertificates(folder: string, now: number): FoundCertificates {
  const problems: FileProblem[] = [];
  const chains: Chain[] = [];
  const keys: KeyObject[] = [];
  for (const { path } of listFiles(folder)) {
    try {
      const text = readFileSync(path, "latin1");
      const certificates = text.match(CERTIFICATE) ?? [];
      const [first] = certificates;
      if (first !== undefined) {
        const leaf = new X509Certificate(first);
        // CA certificates are used only as part of other certificates' chains.
        if (!leaf.ca || leaf.subjectAltName !== undefined)
          chains.push({ path, pem: `${certificates.join("\n")}\n`, length: certificates.length, leaf });
      }
      for (const key of text.match(KEY) ?? []) keys.push(createPrivateKey(key));
    } catch (error) {
      problems.push({ message: `${path} cannot be read: ${messageWithoutCauses(error)}`, hosts: [] });
    }
  }
  const best = new Map<string, Chain & { readonly key: string }>();
  for (const chain of chains) {
    const key = keys.find((each) => chain.leaf.checkPrivateKey(each));
    const problem = findProblem(chain.leaf, key, now);
    if (problem !== undefined || key === undefined) {
      problems.push({
        message: `${chain.path} is not used: ${problem}.`,
        hosts: certificateHosts(chain.leaf),
      });
      continue;
    }
    for (const host of certificateHosts(chain.leaf)) {
      const other = best.get(host);
      if (other !== undefined && !isBetter(chain, other)) continue;
      best.set(host, { ...chain, key: key.export({ type: "pkcs8", format: "pem" }).toString() });
    }
  }
  const certificates = [...best].map(([host, { pem, key }]) => ({ host, certificate: pem, key }));
  return { certificates, problems };
}

/** Returns a string that changes whenever a file in the directory changes. */
export function certFolderFingerprint(folder: string): string {
  return JSON.stringify(listFiles(folder));
}

/**
 * Throws unless the text contains a certificate for the host name and its key, and the certificate is still valid at time
 * `at`.
 */
export function checkCertificate(text: string, host: string, at: number): void {
  const [[certificate], [key]] = [text.match(CERTIFICATE) ?? [], text.match(KEY) ?? []];
  if (certificate === undefined || key === undefined) throw new Error("it is not a certificate");
  const leaf = new X509Certificate(certificate);
  if (leaf.checkHost(host, { subject: "never" }) === undefined)
    throw new Error("it was issued for a different host name");
  if (!leaf.checkPrivateKey(createPrivateKey(key))) throw new Error("it does not match the private key");
  if (leaf.validToDate.getTime() <= at)
    throw new Error(`it is valid only until ${leaf.validToDate.toISOString()}`);
}

function findProblem(leaf: X509Certificate, key: KeyObject | undefined, now: number): string | undefined {
  if (key === undefined) return "no private key in the directory matches it";
  if (leaf.validToDate.getTime() <= now) return `it expired on ${leaf.validToDate.toISOString()}`;
  return certificateHosts(leaf).length === 0 ? "it contains no host names" : undefined;
}

/** Prefers the certificate that expires later, then the file with the longer chain. */
function isBetter(chain: Chain, other: Chain): boolean {
  const longer = chain.leaf.validToDate.getTime() - other.leaf.validToDate.getTime();
  return longer > 0 || (longer === 0 && chain.length > other.length);
}

function certificateHosts({ subjectAltName = "" }: X509Certificate): readonly string[] {
  return [...subjectAltName.matchAll(/DNS:([\w.*-]+)/g)].map(([, host = ""]) => host.toLowerCase());
}

function listFiles(folder: string): readonly { readonly path: string; readonly changedMs: number }[] {
  const within = (directory: string, depth: number): ReturnType<typeof listFiles> =>
    readdirSync(directory)
      .toSorted()
      .flatMap((name) => {
        const path = join(directory, name);
        const info = statSync(path, { throwIfNoEntry: false }); // Follow links, because certbot creates them.
        if (info?.isDirectory() === true) return depth === 0 ? [] : within(path, depth - 1);
        if (info?.isFile() !== true || info.size > FILE_BYTES_MAX) return [];
        return [{ path, changedMs: info.mtimeMs }];
      });
  return within(folder, 1);
}
