/** The frame around every page: navigation, server health and sign-in. */
import { EmptyState, linkTo, Name, Shell, SignIn, usePlace, type Place } from "@holdfast/ui";
import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";

import { OnIncidentsChange } from "../incidents/use-incidents.ts";
import { consoleSearch } from "../search/console-search.ts";
import { WaysOut } from "../services/ways-out.tsx";
import { Live } from "./live.ts";
import { navigationCounts } from "./navigation-counts.ts";
import { Page } from "./page.tsx";
import { PAGES } from "./pages.tsx";
import { Problems, ServerStatus } from "./server-status.tsx";
import {
  adminWith,
  IdentityProvider,
  isUnauthorized,
  SessionProvider,
  storedToken,
  storeToken,
  useSession,
  type Session,
} from "./session.ts";
import { useAnswer } from "./use-answer.ts";

const HEALTH_MS = 5_000;
const IDENTITY_MS = 60_000;

export function Console(): JSX.Element {
  const [token, setToken] = useState(storedToken);
  const [isRefused, setIsRefused] = useState(false);
  const session = useMemo<Session>(() => {
    const admin = adminWith(token);
    return {
      admin,
      live: new Live(admin),
      hasToken: token !== undefined,
      end: () => {
        storeToken(undefined);
        setIsRefused(true);
      },
    };
  }, [token]);
  if (isRefused) {
    const enter = (given: string): void => {
      storeToken(given);
      setToken(given);
      setIsRefused(false);
    };
    return (
      <SignIn
        logo="anchor"
        heading="Sign in to Holdfast"
        label="Admin token"
        check={checkToken}
        onToken={enter}
      >
        Enter a token that is configured in the server's <code>admin.token</code> or <code>admin.tokens</code>{" "}
        setting.
      </SignIn>
    );
  }
  return (
    <SessionProvider value={session}>
      <Frame />
    </SessionProvider>
  );
}

async function checkToken(token: string): Promise<boolean> {
  try {
    await adminWith(token).whoami();
    return true;
  } catch (error) {
    if (isUnauthorized(error)) return false;
    throw error;
  }
}

function Frame(): JSX.Element {
  const { admin, hasToken, end } = useSession();
  const place = usePlace();
  const health = useAnswer(() => admin.health(), [], HEALTH_MS);
  const { value: identity } = useAnswer(() => admin.whoami(), [], IDENTITY_MS);
  const counts = navigationCounts(useAnswer(() => admin.counts(), [], HEALTH_MS).value, health.value);
  const pages = PAGES.map((page) => ({ ...page, count: counts[page.section] }));
  const account = hasToken && (
    <>
      {identity !== undefined && (
        <span class="who">
          {identity.name !== undefined && (
            <>
              <Name>{identity.name}</Name>,{" "}
            </>
          )}
          {identity.role}
        </span>
      )}
      <button class="plain" onClick={end}>
        Sign out
      </button>
    </>
  );
  return (
    <IdentityProvider value={identity}>
      <Shell
        name="Holdfast"
        place={place}
        logo="anchor"
        pages={pages}
        search={consoleSearch(admin)}
        status={<ServerStatus health={health} />}
        account={account}
      >
        <Problems health={health} />
        <WaysOut onChange={health.askAgain}>
          <OnIncidentsChange.Provider value={health.askAgain}>
            <Shown place={place} key={place.path.join("/")} />
          </OnIncidentsChange.Provider>
        </WaysOut>
      </Shell>
    </IdentityProvider>
  );
}

function Shown({ place: { path, query } }: { readonly place: Place }): JSX.Element {
  const [section = "", ...rest] = path;
  const shown = PAGES.find((page) => page.section === section)?.show(rest, query);
  if (shown !== undefined) return shown;
  return (
    <Page title="Page not found">
      <EmptyState icon="search" title="The console has no page at this address">
        Check that the URL is complete, or <a href={linkTo([])}>go to the overview</a>.
      </EmptyState>
    </Page>
  );
}
