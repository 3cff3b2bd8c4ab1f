/** The session with the server that served the console, including its token. */
import { HoldfastClientError, type AdminClient, type Identity, type Role } from "@holdfast/client";
import { connectExactAdmin } from "@holdfast/client/exact-admin";
import { roleCovers } from "@holdfast/protocol";
import { BASE_URL, defineSession } from "@holdfast/ui";
import { createContext } from "preact";
import { useContext } from "preact/hooks";

import type { LiveUpdates } from "./live-updates.ts";

export type Session = {
  readonly admin: AdminClient;
  readonly live: LiveUpdates;
  readonly hasToken: boolean;
  /** Forgets the token and shows the sign-in form. */
  readonly end: () => void;
};

export const { SessionProvider, useSession, useToken } = defineSession<Session>("holdfast.adminToken");

const identityContext = createContext<Identity | undefined>(undefined);
export const IdentityProvider = identityContext.Provider;

/** Returns the token's name and role, or undefined until the server has reported them. */
export function useIdentity(): Identity | undefined {
  return useContext(identityContext);
}

/** Returns true if the token has at least the given role. Used to hide buttons whose requests the server would reject. */
export function useHasRole(needs: Role): boolean {
  const identity = useIdentity();
  return identity !== undefined && roleCovers(identity.role, needs);
}

export function createAdminClient(token: string | undefined): AdminClient {
  return connectExactAdmin(BASE_URL, token);
}

export function isUnauthorized(error: unknown): boolean {
  return error instanceof HoldfastClientError && error.code === "unauthorized";
}

export function isUnreachable(error: unknown): boolean {
  return error instanceof HoldfastClientError && error.code === "unreachable";
}

/** Returns a client that sends the reason that the operator entered, if any. */
export function withAuditReason(admin: AdminClient, reason: string): AdminClient {
  return reason === "" ? admin : admin.because(reason);
}
