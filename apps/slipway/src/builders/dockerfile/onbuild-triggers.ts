/**
 * Handles the ONBUILD triggers of base images. buildah runs them unchanged, because they are not part of the translated
 * Dockerfile.
 */

import { parseArgDefaults, parseImageConfig } from "./dockerfile-stages.ts";
import { parseMounts } from "./dockerfile-syntax.ts";
import { mountSecretId, type BuildahDockerfile } from "./dockerfile-translation.ts";

const WARNINGS_MAX = 20;

export interface OnbuildInspection {
  /**
   * False if a base image has or might have triggers. The layer cache is unsafe in that case: the cache key includes the
   * image's configuration, but the triggers run before that key takes effect.
   */
  readonly allowsCache: boolean;
  /** Values for `--build-arg`. */
  readonly args: ReadonlyMap<string, string>;
  readonly warnings: readonly string[];
}

/**
 * Inspects the triggers of the base images. `configs` holds each image's JSON configuration, if known. `variables` includes
 * the secrets.
 */
export function inspectOnbuild(
  configs: ReadonlyMap<string, string | undefined>,
  { given, secrets }: Pick<BuildahDockerfile, "given" | "secrets">,
  variables: Readonly<Record<string, string>>,
): OnbuildInspection {
  const args = new Map<string, string>();
  const warnings = new Set<string>();
  let allowsCache = true;
  for (const [base, config] of configs) {
    const triggers = parseImageConfig(config)?.triggers;
    allowsCache &&= triggers?.length === 0;
    for (const [name] of triggers?.flatMap(parseArgDefaults) ?? []) {
      const value = given.get(name);
      if (value !== undefined) args.set(name, value);
      else if (Object.hasOwn(variables, name))
        warnings.add(
          `ONBUILD ARG ${name} in ${base} gets no value, because the variable is a secret. Use env set --plain.`,
        );
    }
    for (const mount of triggers?.flatMap(parseMounts) ?? []) {
      const id = mountSecretId(mount);
      // A base image must not choose which of the project's secrets it can read.
      if (mount.get("type") === "secret" && !secrets.has(id))
        warnings.add(
          `An ONBUILD instruction in ${base} does not get the secret ${id}. To allow it, set the variable and add this line to your Dockerfile: RUN --mount=type=secret,id=${id} true`,
        );
    }
  }
  return { allowsCache, args, warnings: [...warnings].slice(0, WARNINGS_MAX) };
}
