/** Describes what a build was given, so that Slipway can tell whether its artifact suits other variables. */

import { hash } from "node:crypto";

import type { BuildResult } from "./interfaces/builder.ts";
import type { SecretCipher } from "./interfaces/secret-cipher.ts";

const CIPHER_CONTEXT = "build-record";

export interface BuildVariables {
  readonly variables: Readonly<Record<string, string>>;
  /** See `BuildRequest`. */
  readonly links: readonly string[];
  readonly plain: readonly string[];
  /** The links that do not lead straight to production. */
  readonly previewLinks?: readonly string[];
  /** In production, the link that leads to the environment itself. It is not a variable there, but an artifact may contain it. */
  readonly ownLink?: string;
}

type VariableUse = Pick<BuildResult, "variableUse" | "embeddedLinks" | "committedUrls">;

/** Every deployment of an artifact has a copy, so the record outlives the deployment that built the artifact. */
export interface BuildRecord extends VariableUse {
  /** "private": no other environment could write the cache. "shared": other previews could. "unknown": it may date from 0.5. */
  readonly cache: "none" | "private" | "shared" | "unknown";
  /** The hash of each given value, by name. Encrypted, because a short secret can be recovered from its hash. */
  readonly sealedHashes: string;
}

export function createBuildRecord(
  cipher: SecretCipher,
  given: BuildVariables,
  { variableUse, embeddedLinks, committedUrls }: VariableUse,
  cache: BuildRecord["cache"],
): BuildRecord {
  const use = {
    ...(variableUse && { variableUse }),
    ...(embeddedLinks && { embeddedLinks }),
    ...(committedUrls && { committedUrls }),
  };
  const sealedHashes = cipher.seal(JSON.stringify([...hashGivenValues(given, use)]), CIPHER_CONTEXT);
  return { cache, sealedHashes, ...use };
}

/** Returns the sorted names of the variables that a build with `current` would gain, lose, or get with another value. */
export function changedBuildVariables(
  cipher: SecretCipher,
  { sealedHashes, ...use }: BuildRecord,
  current: BuildVariables,
): readonly string[] {
  const before = openHashes(cipher, sealedHashes);
  // Nothing is known about a link that the record lacks: see `mayContainProductionLinks`.
  const previewLinks = current.previewLinks?.filter((name) => before.has(name)) ?? [];
  const after = hashGivenValues({ ...current, previewLinks }, use);
  const names = new Set([...before.keys(), ...after.keys()]);
  const ownLink = hash("sha256", current.ownLink ?? "");
  const isOwnLink = (name: string): boolean =>
    use.embeddedLinks?.includes(name) === true && !after.has(name) && before.get(name) === ownLink;
  return [...names].filter((name) => before.get(name) !== after.get(name) && !isOwnLink(name)).toSorted();
}

/** Returns true if the artifact was not searched, and a link that avoids production in `current` was not recorded for its build. */
export function mayContainProductionLinks(
  cipher: SecretCipher,
  { sealedHashes, variableUse, embeddedLinks }: BuildRecord,
  { links, previewLinks = [] }: BuildVariables,
): boolean {
  if (variableUse !== undefined || embeddedLinks !== undefined) return false;
  const recorded = openHashes(cipher, sealedHashes);
  return previewLinks.some((name) => links.includes(name) && !recorded.has(name));
}

export function openHashes(cipher: SecretCipher, sealedHashes: string): ReadonlyMap<string, string> {
  return new Map(JSON.parse(cipher.open(sealedHashes, CIPHER_CONTEXT)) as [string, string][]);
}

/**
 * Without `variableUse`, the build was given every variable. A link then counts only if the artifact contains it, because every
 * new project adds one to all environments. If that is unknown, the links that differ between environments count.
 */
function hashGivenValues(
  { variables, links, plain, previewLinks = [] }: BuildVariables,
  { variableUse: use, embeddedLinks = previewLinks }: VariableUse,
): ReadonlyMap<string, string> {
  const isGiven = (name: string): boolean =>
    use === undefined
      ? !links.includes(name) || embeddedLinks.includes(name)
      : use.secrets.includes(name) || (use.args.includes(name) && plain.includes(name));
  const given = Object.entries(variables).filter(([name]) => isGiven(name));
  return new Map(given.map(([name, value]) => [name, hash("sha256", value)]));
}
