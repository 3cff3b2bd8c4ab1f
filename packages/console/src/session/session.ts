/** The session with the server that served the console, including its token. */
import { HoldfastClientError, type AdminClient, type Identity, type Role } from "@holdfast/client";
import { connectAdminWithExactJson } from "@holdfast/client/exact-admin";
import { roleCovers } from "@holdfast/protocol";
import { UI_BASE_URL, createUiSessionTools } from "@holdfast/ui";
import { createContext } from "preact";
import { useContext } from "preact/hooks";

import type { LiveUpdatesClient } from "./live-updates.ts";
import { fetchWithToken } from "./token-fetch.ts";

export type ConsoleSession = {
  readonly admin: AdminClient;
  readonly live: LiveUpdatesClient;
  readonly hasToken: boolean;
  /** Forgets the token and shows the sign-in form. */
  readonly end: () => void;
};

export const { SessionProvider, useSession, useToken } =
  createUiSessionTools<ConsoleSession>("holdfast.adminToken");

const identityContext = createContext<Identity | undefined>(undefined);
export const IdentityContextProvider = identityContext.Provider;

/** Returns the token's name and role, or undefined until the server has reported them. */
export function useAdminIdentity(): Identity | undefined {
  return useContext(identityContext);
}

/** Returns true if the token has at least the given role. Used to hide buttons whose requests the server would reject. */
export function useHasMinRole(needs: Role): boolean {
  const identity = useAdminIdentity();
  return identity !== undefined && roleCovers(identity.role, needs);
}

export function createAdminClient(token: string | undefined): AdminClient {
  return connectAdminWithExactJson(UI_BASE_URL, fetchWithToken(location.origin + location.pathname, token));
}

export function isUnauthorizedError(error: unknown): boolean {
  return error instanceof HoldfastClientError && ["unauthorized", "admin-token-invalid"].includes(error.code);
}

export function isUnreachableError(error: unknown): boolean {
  return error instanceof HoldfastClientError && error.code === "unreachable";
}

/** Returns a client that sends the reason that the operator entered, if any. */
export function withAuditReason(admin: AdminClient, reason: string): AdminClient {
  return reason === "" ? admin : admin.because(reason);
}
