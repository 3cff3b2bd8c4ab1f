/** The connection to the server that the page came from, and the token for it. */
import { connect, HoldfastClientError, type AdminClient, type Identity, type Role } from "@holdfast/client";
import { roleCovers } from "@holdfast/protocol";
import { ADDRESS, defineSession } from "@holdfast/ui";
import { createContext } from "preact";
import { useContext } from "preact/hooks";

import type { Live } from "./live.ts";

export type Session = {
  readonly admin: AdminClient;
  readonly live: Live;
  readonly hasToken: boolean;
  /** Forgets the token, and asks for one. */
  readonly end: () => void;
};

export const { SessionProvider, useSession, storedToken, storeToken } =
  defineSession<Session>("holdfast.adminToken");

const identityContext = createContext<Identity | undefined>(undefined);
export const IdentityProvider = identityContext.Provider;

/** Undefined until the server has said who one is. */
export function useIdentity(): Identity | undefined {
  return useContext(identityContext);
}

/** Whether the server lets this token do what needs the role: for buttons that would only be refused. */
export function useMay(needs: Role): boolean {
  const identity = useIdentity();
  return identity !== undefined && roleCovers(identity.role, needs);
}

export function adminWith(token: string | undefined): AdminClient {
  const options = { url: ADDRESS, adminUrl: ADDRESS };
  return connect(token === undefined ? options : { ...options, adminToken: token }).admin;
}

export function isUnauthorized(error: unknown): boolean {
  return error instanceof HoldfastClientError && error.code === "unauthorized";
}

export function isUnreachable(error: unknown): boolean {
  return error instanceof HoldfastClientError && error.code === "unreachable";
}

/** The client for what the operator has confirmed. */
export function withReason(admin: AdminClient, reason: string): AdminClient {
  return reason === "" ? admin : admin.because(reason);
}
