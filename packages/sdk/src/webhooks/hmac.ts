/** Checks HMAC signatures with WebCrypto, which every supported runtime has. */
import { concatBytes, encodeBase64, toHex, warnOfUnknownOptions } from "@holdfast/protocol";

type Data = string | Uint8Array;

/** The options of `hmacMatches`. Strings are encoded as UTF-8. */
export interface HmacCheck {
  /** One secret, or several during a rotation. */
  readonly secret: Data | undefined | ReadonlyArray<Data | undefined>;
  /** The signed content, or its parts in order. */
  readonly content: Data | readonly Data[];
  /** The signature from the request, or several of which one must match. */
  readonly signature: string | undefined | readonly string[];
  readonly encoding: "hex" | "base64";
  /** Default "SHA-256". */
  readonly hash?: "SHA-1" | "SHA-256" | "SHA-384" | "SHA-512";
}

/**
 * Returns true if a signature matches the content for one of the secrets. The comparison takes constant time.
 *
 * @throws TypeError if a secret is missing or empty.
 */
export async function hmacMatches(check: HmacCheck): Promise<boolean> {
  warnOfUnknownOptions(
    check,
    { secret: true, content: true, signature: true, encoding: true, hash: true },
    "hmacMatches",
  );
  const { encoding, hash = "SHA-256" } = check;
  const secrets = requireWebhookSecrets(check.secret, "hmacMatches");
  const signatures = [check.signature ?? []].flat();
  if (signatures.length === 0) return false;
  const content = toBytes([check.content].flat());
  let matches = false;
  // Hash the content once per secret, and not once per signature, because the sender chooses the number of signatures.
  for (const secret of secrets) {
    const key = await crypto.subtle.importKey("raw", toBytes([secret]), { name: "HMAC", hash }, false, [
      "sign",
    ]);
    const digest = new Uint8Array(await crypto.subtle.sign("HMAC", key, content));
    const expected = encoding === "hex" ? toHex(digest) : encodeBase64(digest);
    for (const signature of signatures)
      if (isEqual(expected, encoding === "hex" ? signature.toLowerCase() : signature)) matches = true;
  }
  return matches;
}

/** Returns the secrets as a list. Throws a TypeError, which never contains a secret, if one is missing or empty. */
export function requireWebhookSecrets<Secret extends Data>(
  provided: Secret | undefined | ReadonlyArray<Secret | undefined>,
  owner: string,
): readonly Secret[] {
  const secrets: readonly unknown[] = Array.isArray(provided) ? provided : [provided];
  const isUsable = (secret: unknown): boolean =>
    typeof secret === "string" ? secret.trim() !== "" : secret instanceof Uint8Array && secret.length > 0;
  if (secrets.length > 0 && secrets.every(isUsable)) return secrets as readonly Secret[];
  throw new TypeError(
    `${owner}: a secret is missing or empty. Pass the signing secret from the provider, and check that its environment variable is set.`,
  );
}

/** The duration depends only on the length of `expected`, which is not secret. */
function isEqual(expected: string, provided: string): boolean {
  let difference = expected.length ^ provided.length;
  for (let at = 0; at < expected.length; at++)
    difference |= expected.charCodeAt(at) ^ provided.charCodeAt(at);
  return difference === 0;
}

function toBytes(parts: readonly Data[]): Uint8Array<ArrayBuffer> {
  return concatBytes(parts.map((part) => (typeof part === "string" ? new TextEncoder().encode(part) : part)));
}
