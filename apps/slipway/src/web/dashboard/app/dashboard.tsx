/** The frame around every page: the connection, navigation and sign-in. */
import {
  BASE_URL,
  EmptyState,
  linkTo,
  UserText,
  AppShell,
  formatTime,
  SignIn,
  StatusIcon,
  useRoute,
  type NavigationCount,
  type NavigationEntry,
  type Route,
} from "@holdfast/ui";
import type { JSX } from "preact";
import { useEffect, useMemo, useReducer, useState } from "preact/hooks";

import type { ProjectView } from "../../../operations/views.ts";
import { isDeploying } from "../components/deployment-state.ts";
import { Page } from "../components/page.tsx";
import { useUrgentProblems } from "../projects/use-urgent-problems.ts";
import { dashboardSearch } from "../search/dashboard-search.ts";
import { ActionTracker } from "../session/action-tracker.ts";
import { createClient, isUnauthorized } from "../session/connection.ts";
import { LiveUpdates } from "../session/live-updates.ts";
import { QueryCache } from "../session/query-cache.ts";
import { useHasRole, useIdentity } from "../session/role.tsx";
import {
  SessionProvider,
  storedToken,
  storeToken,
  useQuery,
  useSession,
  type Session,
} from "../session/session.ts";
import { ADMIN_PAGE_GROUP, PAGES } from "./pages.tsx";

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
    const enter = (input: string): void => {
      storeToken(input);
      setToken(input);
      setIsRefused(false);
    };
    return (
      <SignIn logo="ship" heading="Sign in to Slipway" label="Token" check={checkToken} onToken={enter}>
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
  const api = createClient(BASE_URL, token);
  const queries = new QueryCache((error) => {
    if (isUnauthorized(error)) end();
  });
  const live = new LiveUpdates(api, (change) => void queries.changed(change));
  return { api, answers: queries, deeds: new ActionTracker(), live, hasToken: token !== undefined, end };
}

async function checkToken(token: string): Promise<boolean> {
  try {
    await createClient(BASE_URL, token).projects();
    return true;
  } catch (error) {
    if (isUnauthorized(error)) return false;
    throw error;
  }
}

function Frame(): JSX.Element {
  const { api, hasToken, end } = useSession();
  const { value: projects = [] } = useQuery("projects", () => api.projects());
  const { value: identity } = useIdentity();
  const isAdmin = useHasRole("admin");
  const needy = projects.map(useUrgentProblems()).filter((need) => need !== undefined).length;
  // Only an admin token that is not limited to projects can manage tokens.
  const isAllowed = ({ group, section }: NavigationEntry): boolean =>
    group !== ADMIN_PAGE_GROUP || (isAdmin && (section !== "tokens" || identity?.projects === undefined));
  const { path, query } = useRoute();
  const place = { path: path.length === 0 ? ["projects"] : path, query };
  return (
    <AppShell
      name="Slipway"
      place={place}
      logo="ship"
      pages={pagesWithCounts(projects, needy).filter(isAllowed)}
      search={dashboardSearch(api)}
      account={
        hasToken && (
          <>
            {identity !== undefined && (
              <span class="who">
                <UserText>{identity.actor}</UserText>, {identity.role}
              </span>
            )}
            <button class="plain" onClick={end}>
              Sign out
            </button>
          </>
        )
      }
    >
      <Connection />
      <CurrentPage place={place} key={place.path.join("/")} />
    </AppShell>
  );
}

function pagesWithCounts(projects: readonly ProjectView[], needy: number): readonly NavigationEntry[] {
  const inFlight = projects
    .flatMap(({ environments }) => environments)
    .filter(({ latest }) => latest !== undefined && isDeploying(latest));
  const counts: Readonly<Record<string, NavigationCount>> = {
    projects:
      needy > 0
        ? { value: needy, meaning: "need attention", tone: "retry" }
        : { value: projects.length, meaning: "in total" },
    deployments: { value: inFlight.length, meaning: "in flight", tone: "run" },
  };
  return PAGES.map((page) => ({ ...page, count: counts[page.section] }));
}

/** Warns that the page may be stale while there is no connection. */
function Connection(): JSX.Element {
  const { live } = useSession();
  const [, renew] = useReducer<number, void>((count) => count + 1, 0);
  useEffect(() => live.listen(() => renew()), [live]);
  return (
    <div class="problems" role="status">
      {live.lostAt !== undefined && (
        <p class="notice stop">
          <StatusIcon mark="off" />
          <span>
            {live.outage === undefined
              ? `Slipway has been unreachable since ${formatTime(live.lostAt, Date.now())}. This page may be out of date. Your applications may still be serving traffic.`
              : `${live.outage} This page may be out of date. Applications are still serving traffic, and deployments resume when the database is available.`}
          </span>
          <button onClick={live.tryNow}>Retry now</button>
        </p>
      )}
    </div>
  );
}

function CurrentPage({ place: { path, query } }: { readonly place: Route }): JSX.Element {
  const [section = "", ...rest] = path;
  const shown = PAGES.find((page) => page.section === section)?.show(rest, query);
  if (shown !== undefined) return shown;
  return (
    <Page title="Page not found">
      <EmptyState icon="search" title="The dashboard has no page at this address">
        Check that the URL is complete, or <a href={linkTo([])}>view your projects</a>.
      </EmptyState>
    </Page>
  );
}
