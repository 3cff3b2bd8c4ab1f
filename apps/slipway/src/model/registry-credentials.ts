/** Converts registry credentials for programs that support fewer forms than Docker. */

import type { RegistryCredentials } from "./interfaces/images.ts";

/** Azure Container Registry accepts an identity token as the password of this user. */
const AZURE_TOKEN_USER = "00000000-0000-0000-0000-000000000000";

/** Base64 of "user:password", as in the `auth` field of a config.json. */
export function base64Login({ username, password }: RegistryCredentials): string {
  return Buffer.from(`${username}:${password}`).toString("base64");
}

/**
 * Encodes credentials for a pull secret, which can hold only a user name and a password. Returns undefined if they cannot be
 * expressed that way.
 */
export function encodePullSecretLogin(credentials: RegistryCredentials | undefined): string | undefined {
  const { username = "", password = "", identitytoken } = credentials ?? {};
  if (password === "" && identitytoken !== undefined)
    return base64Login({ username: username || AZURE_TOKEN_USER, password: identitytoken });
  return username === "" ? undefined : base64Login({ username, password });
}

/** Warns if a cluster's nodes may be unable to pull with these credentials. */
export function pullSecretWarnings(
  registry: string,
  credentials: RegistryCredentials | undefined,
): readonly string[] {
  if (credentials === undefined || credentials.password !== "") return [];
  const { identitytoken, registrytoken } = credentials;
  if (identitytoken === undefined ? registrytoken === undefined : registry.includes(".azurecr.")) return [];
  return [
    `The login for ${registry} is a token, but a Kubernetes pull secret supports only passwords. ` +
      "If pods cannot pull the image, log in with a password or give the nodes their own credentials.",
  ];
}
