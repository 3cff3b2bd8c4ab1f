import type { RegistryLogins } from "../../images/registry-logins.ts";
import { encodedLogin } from "../../model/registry-credentials.ts";

export interface BaseImage {
  readonly registry: string;
  readonly repository: string;
}

/**
 * Returns the contents of an auth.json for buildah with credentials for these base images only, plus warnings for the build
 * log.
 */
export async function baseImageLogins(logins: RegistryLogins, bases: readonly BaseImage[]) {
  const auths: Record<string, { readonly auth: string; readonly identitytoken: string | undefined }> = {};
  const warnings = new Set<string>();
  const byName = new Map(bases.map((base) => [`${base.registry}/${base.repository}`, base]));
  for (const [name, { registry, repository }] of byName) {
    const { credentials, storeFailure } = await logins.find(registry, repository);
    if (storeFailure !== undefined)
      warnings.add(`Warning: ${storeFailure.message} The build pulls without credentials.`);
    if (credentials === undefined) continue;
    const { username, identitytoken } = credentials;
    if (username === "" && identitytoken === undefined) {
      warnings.add(
        `Warning: buildah cannot use the "registrytoken" for ${registry}. The build pulls without credentials.`,
      );
      continue;
    }
    // buildah skips an entry without a user name, even if it has an identity token.
    auths[name] = { auth: encodedLogin({ ...credentials, username: username || "<token>" }), identitytoken };
    auths[registry] ??= auths[name];
  }
  return { content: JSON.stringify({ auths }), warnings: [...warnings] };
}
