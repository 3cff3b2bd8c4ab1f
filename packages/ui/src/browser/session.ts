/** Provides the server's address, the token, and the context that shares the connection with all components. */
import { createContext, type Provider } from "preact";
import { useContext } from "preact/hooks";

/** The directory of the page's URL, so that the UI also works under a proxy's path prefix. */
export const BASE_URL: string = new URL(".", location.origin + location.pathname).href.replace(/\/$/, "");

type SessionTools<Session> = {
  readonly SessionProvider: Provider<Session | undefined>;
  readonly useSession: () => Session;
  readonly storedToken: () => string | undefined;
  /** Stores the token. Passing undefined removes it. */
  readonly storeToken: (token: string | undefined) => void;
};

/**
 * Creates the session context and token storage. The token is kept in `sessionStorage` under `tokenKey` until the tab is
 * closed. Unlike a cookie, it is never sent automatically, so other pages and other ports of the host do not receive it.
 */
export function defineSession<Session>(tokenKey: string): SessionTools<Session> {
  const context = createContext<Session | undefined>(undefined);
  return {
    SessionProvider: context.Provider,
    useSession: () => {
      const session = useContext(context);
      if (session === undefined) throw new Error("useSession was called outside of a SessionProvider");
      return session;
    },
    storedToken: () => sessionStorage.getItem(tokenKey) ?? undefined,
    storeToken: (token) =>
      token === undefined ? sessionStorage.removeItem(tokenKey) : sessionStorage.setItem(tokenKey, token),
  };
}
