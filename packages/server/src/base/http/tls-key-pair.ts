/** Reads a certificate and its private key, and explains why a pair cannot be used. */

import { createPrivateKey, X509Certificate, type KeyObject } from "node:crypto";
import { readFile } from "node:fs/promises";
import { createSecureContext } from "node:tls";
import { getSystemErrorMessage } from "node:util";

export type KeyPairFiles = {
  /** A PEM file with the listener's own certificate, followed by the chain to its certificate authority. */
  readonly certFile: string;
  /** A PEM file with the private key. If empty, the key is read from `certFile`. */
  readonly keyFile: string;
};

export type TlsKeyPair = {
  readonly cert: string;
  readonly key: string;
  /** The start and end of the certificate's validity, in epoch milliseconds. */
  readonly validFrom: number;
  readonly validUntil: number;
};

const ENCRYPTED = /^(-----BEGIN ENCRYPTED PRIVATE KEY|Proc-Type: 4,ENCRYPTED)/m;

/** Reads and validates a key pair. Rejects with an Error whose message is the reason, as a lowercase sentence fragment. */
export async function readKeyPair({ certFile, keyFile }: KeyPairFiles): Promise<TlsKeyPair> {
  const cert = await readText(certFile);
  const key = keyFile === "" ? cert : await readText(keyFile);
  const own = parseCertificate(cert, certFile);
  const keyPath = keyFile === "" ? certFile : keyFile;
  if (!own.checkPrivateKey(parsePrivateKey(key, keyPath))) {
    throw new Error(`the key in ${keyPath} does not match the first certificate in ${certFile}`);
  }
  try {
    // This validates the whole chain, and rejects keys that are too short.
    createSecureContext({ cert, key });
  } catch (error) {
    throw new Error(`${certFile} cannot be used: ${reasonOf(error)}`, { cause: error });
  }
  return { cert, key, validFrom: Date.parse(own.validFrom), validUntil: Date.parse(own.validTo) };
}

async function readText(path: string): Promise<string> {
  try {
    return await readFile(path, "utf8");
  } catch (error) {
    throw new Error(`${path} cannot be read: ${reasonOf(error)}`, { cause: error });
  }
}

function parseCertificate(pem: string, path: string): X509Certificate {
  try {
    return new X509Certificate(pem);
  } catch (error) {
    throw new Error(`${path} does not contain a PEM certificate`, { cause: error });
  }
}

function parsePrivateKey(pem: string, path: string): KeyObject {
  if (ENCRYPTED.test(pem)) {
    throw new Error(
      `the key in ${path} is encrypted, and the server cannot prompt for a passphrase. Decrypt it with "openssl pkey"`,
    );
  }
  try {
    return createPrivateKey(pem);
  } catch (error) {
    throw new Error(`${path} does not contain a PEM private key`, { cause: error });
  }
}

function reasonOf(error: unknown): string {
  const { errno, reason, message } = error as NodeJS.ErrnoException & { readonly reason?: string };
  return errno === undefined ? (reason ?? message) : getSystemErrorMessage(errno);
}
