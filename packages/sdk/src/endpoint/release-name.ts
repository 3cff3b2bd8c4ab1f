import { isReleaseName, RELEASE_NAME_RULE_TEXT, type EndpointManifest } from "@holdfast/protocol";

import { UsageError } from "../errors.ts";

/**
 * Environment variables that contain the Git commit, in order of precedence. Hosting platforms come first, because a generic
 * name can be inherited from a base image. `HEROKU_SLUG_COMMIT` is omitted because it is deprecated and can refer to an
 * earlier deploy.
 */
const COMMIT_VARIABLES = [
  "VERCEL_GIT_COMMIT_SHA",
  "RENDER_GIT_COMMIT",
  "RAILWAY_GIT_COMMIT_SHA",
  "HEROKU_BUILD_COMMIT",
  "CF_PAGES_COMMIT_SHA",
  "GIT_COMMIT",
  "GIT_SHA",
  "COMMIT_SHA",
  "SOURCE_COMMIT",
  "GITHUB_SHA",
  "CI_COMMIT_SHA",
];
const COMMIT = /^[0-9a-f]{7,64}$/i;
const SHORT_COMMIT_LENGTH = 12;

interface RuntimeGlobals {
  readonly process?: { readonly env?: Readonly<Record<string, string | undefined>> };
  readonly Deno?: {
    readonly permissions?: { querySync?(query: { name: "env"; variable: string }): { state: string } };
  };
}

/**
 * Adds the release name to the manifest. The name comes from the `release` option, `HOLDFAST_RELEASE` or the Git commit, in
 * that order. Throws a UsageError for an invalid name.
 */
export function manifestWithRelease(
  manifest: EndpointManifest,
  option: string | undefined,
  read: (name: string) => string | undefined = readVariable,
): EndpointManifest {
  const provided = option || read("HOLDFAST_RELEASE")?.trim();
  if (provided) {
    if (isReleaseName(provided)) return { ...manifest, release: provided };
    const source = option ? 'The option "release"' : "HOLDFAST_RELEASE";
    throw new UsageError(`${source} is ${JSON.stringify(provided)}, but ${RELEASE_NAME_RULE_TEXT}.`);
  }
  const commit = COMMIT_VARIABLES.map((name) => read(name)?.trim() ?? "").find((value) => COMMIT.test(value));
  if (commit === undefined) return manifest;
  return { ...manifest, release: commit.slice(0, SHORT_COMMIT_LENGTH).toLowerCase() };
}

function readVariable(variable: string): string | undefined {
  const { process, Deno } = globalThis as RuntimeGlobals;
  // Without the permission, Deno would prompt or throw.
  const permission = Deno?.permissions?.querySync?.({ name: "env", variable }).state ?? "granted";
  return permission === "granted" ? process?.env?.[variable] : undefined;
}
