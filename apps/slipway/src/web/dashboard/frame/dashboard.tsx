/** The frame around every page: the connection, navigation and sign-in. */
import {
  ADDRESS,
  linkTo,
  Sheet,
  Shell,
  shownMoment,
  SignIn,
  StateMark,
  usePlace,
  type Place,
} from "@holdfast/ui";
import type { JSX } from "preact";
import { useEffect, useMemo, useReducer, useState } from "preact/hooks";

import { Answers } from "./answers.ts";
import { connectTo, isUnauthorized } from "./connection.ts";
import { Deeds } from "./deeds.ts";
import { Live } from "./live.ts";
import { PAGES } from "./pages.tsx";
import { SessionProvider, storedToken, storeToken, useSession, type Session } from "./session.ts";

export function Dashboard(): JSX.Element {
  const [token, setToken] = useState(storedToken);
  const [isRefused, setIsRefused] = useState(false);
  const session = useMemo(() => {
    const end = (): void => {
      storeToken(undefined);
      setIsRefused(true);
    };
    return openSession(token, end);
  }, [token]);
  useEffect(() => (isRefused ? undefined : session.live.start()), [session, isRefused]);
  if (isRefused) {
    const enter = (given: string): void => {
      storeToken(given);
      setToken(given);
      setIsRefused(false);
    };
    return (
      <SignIn heading="Sign in to Slipway" label="Token" check={checkToken} onToken={enter}>
        Ask your Slipway administrator for a token.
      </SignIn>
    );
  }
  return (
    <SessionProvider value={session}>
      <Frame />
    </SessionProvider>
  );
}

function openSession(token: string | undefined, end: () => void): Session {
  const api = connectTo(ADDRESS, token);
  const answers = new Answers((error) => {
    if (isUnauthorized(error)) end();
  });
  const live = new Live(api, (change) => void answers.changed(change));
  return { api, answers, deeds: new Deeds(), live, hasToken: token !== undefined, end };
}

async function checkToken(token: string): Promise<boolean> {
  try {
    await connectTo(ADDRESS, token).projects();
    return true;
  } catch (error) {
    if (isUnauthorized(error)) return false;
    throw error;
  }
}

function Frame(): JSX.Element {
  const { hasToken, end } = useSession();
  const { path, query } = usePlace();
  const place = { path: path.length === 0 ? ["projects"] : path, query };
  return (
    <Shell
      name="Slipway"
      place={place}
      pages={PAGES}
      account={hasToken && <button onClick={end}>Sign out</button>}
    >
      <Connection />
      <Shown place={place} key={place.path.join("/")} />
    </Shell>
  );
}

/** Warns that the page may be stale while there is no connection. */
function Connection(): JSX.Element {
  const { live } = useSession();
  const [, renew] = useReducer<number, void>((count) => count + 1, 0);
  useEffect(() => live.listen(() => renew()), [live]);
  return (
    <div class="problems" role="status">
      {live.lostAt !== undefined && (
        <p>
          <StateMark mark="off" tone="stop" />
          <span>
            {live.outage === undefined
              ? `Slipway has been unreachable since ${shownMoment(live.lostAt, Date.now())}. This page may be out of date. Your applications may still be serving traffic.`
              : `${live.outage} This page may be out of date. Applications are still serving traffic, and deployments resume when the database is available.`}
          </span>
          <button onClick={live.tryNow}>Retry now</button>
        </p>
      )}
    </div>
  );
}

function Shown({ place: { path, query } }: { readonly place: Place }): JSX.Element {
  const [section = "", ...rest] = path;
  const shown = PAGES.find((page) => page.section === section)?.show(rest, query);
  if (shown !== undefined) return shown;
  return (
    <Sheet title="Not found · Slipway" heading="Page not found">
      <p class="lead">
        Check that the URL is complete. <a href={linkTo([])}>View your projects</a>
      </p>
    </Sheet>
  );
}
