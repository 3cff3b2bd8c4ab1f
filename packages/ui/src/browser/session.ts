/** Provides the server's address, the token, and the context that shares the connection with all components. */
import { createContext, type Provider } from "preact";
import { useContext, useState } from "preact/hooks";

/**
 * The server serves the page at its root, so the page's path is a proxy's prefix, with or without a trailing slash. A proxy
 * may also give the page a file name.
 */
export const UI_BASE_URL: string = location.origin + location.pathname.replace(/\/([^/]+\.html?)?$/, "");

type TokenState = {
  readonly token: string | undefined;
  readonly isSignedOut: boolean;
  readonly signIn: (token: string) => void;
  readonly signOut: () => void;
};

type SessionTools<Session> = {
  readonly SessionProvider: Provider<Session | undefined>;
  readonly useSession: () => Session;
  readonly useToken: () => TokenState;
};

/**
 * Creates the session context and token storage. The token is kept in `sessionStorage` under `tokenKey` until the tab is
 * closed. Unlike a cookie, it is never sent automatically, so other pages and other ports of the host do not receive it.
 */
export function createUiSessionTools<Session>(tokenKey: string): SessionTools<Session> {
  const context = createContext<Session | undefined>(undefined);
  return {
    SessionProvider: context.Provider,
    useSession: () => {
      const session = useContext(context);
      if (session === undefined) throw new Error("useSession was called outside of a SessionProvider");
      return session;
    },
    useToken: () => {
      const [token, setToken] = useState(() => sessionStorage.getItem(tokenKey) ?? undefined);
      const [isSignedOut, setIsSignedOut] = useState(false);
      const signIn = (input: string): void => {
        sessionStorage.setItem(tokenKey, input);
        setToken(input);
        setIsSignedOut(false);
      };
      const signOut = (): void => {
        sessionStorage.removeItem(tokenKey);
        setIsSignedOut(true);
      };
      return { token, isSignedOut, signIn, signOut };
    },
  };
}
