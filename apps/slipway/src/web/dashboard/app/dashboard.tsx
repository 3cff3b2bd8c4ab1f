/** The frame around every page: the connection, navigation and sign-in. */
import {
  AppShell,
  BASE_URL,
  EmptyState,
  formatTime,
  linkTo,
  type NavigationCount,
  type NavigationEntry,
  renderPage,
  type Route,
  SignIn,
  StatusIcon,
  useRoute,
} from "@holdfast/ui";
import type { JSX } from "preact";
import { useEffect, useMemo } from "preact/hooks";

import type { ProjectView } from "../../../operations/views.ts";
import { isDeploying } from "../components/deployment-badge.ts";
import { Page } from "../components/page.tsx";
import { useUrgentProblems } from "../projects/use-urgent-problems.ts";
import { dashboardSearch } from "../search/dashboard-search.ts";
import { ActionTracker } from "../session/action-tracker.ts";
import { createClient, isUnauthorized } from "../session/connection.ts";
import { LiveUpdates } from "../session/live-updates.ts";
import { QueryCache } from "../session/query-cache.ts";
import { useHasRole, useIdentity } from "../session/role.tsx";
import {
  type Session,
  SessionProvider,
  useQuery,
  useRerender,
  useSession,
  useToken,
} from "../session/session.ts";
import { ADMIN_PAGE_GROUP, PAGES } from "./pages.tsx";

export function Dashboard(): JSX.Element {
  const { token, isSignedOut, signIn, signOut } = useToken();
  const session = useMemo(() => openSession(token, signOut), [token]);
  useEffect(() => (isSignedOut ? undefined : session.live.start()), [session, isSignedOut]);
  if (isSignedOut) {
    return (
      <SignIn
        logo="ship"
        heading="Sign in to Slipway"
        label="Token"
        check={(input) => createClient(BASE_URL, input).projects()}
        isUnauthorized={isUnauthorized}
        onToken={signIn}
      >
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
  return { api, queries, tracker: new ActionTracker(), live, hasToken: token !== undefined, end };
}

function Frame(): JSX.Element {
  const { api, hasToken, end } = useSession();
  const { value: projects = [] } = useQuery("projects", () => api.projects());
  const { value: identity } = useIdentity();
  const isAdmin = useHasRole("admin");
  const needAttention = projects.map(useUrgentProblems()).filter((need) => need !== undefined).length;
  // Only an admin token that is not limited to projects can manage tokens.
  const isAllowed = ({ group, section }: NavigationEntry): boolean =>
    group !== ADMIN_PAGE_GROUP || (isAdmin && (section !== "tokens" || identity?.projects === undefined));
  const { path, query } = useRoute();
  const route = { path: path.length === 0 ? ["projects"] : path, query };
  return (
    <AppShell
      name="Slipway"
      route={route}
      logo="ship"
      pages={pagesWithCounts(projects, needAttention).filter(isAllowed)}
      search={dashboardSearch(api)}
      user={identity && { name: identity.actor, role: identity.role }}
      onSignOut={hasToken ? end : undefined}
    >
      <Connection />
      <CurrentPage route={route} key={route.path.join("/")} />
    </AppShell>
  );
}

function pagesWithCounts(
  projects: readonly ProjectView[],
  needAttention: number,
): readonly NavigationEntry[] {
  const inFlight = projects
    .flatMap(({ environments }) => environments)
    .filter(({ latest }) => latest !== undefined && isDeploying(latest));
  const counts: Readonly<Record<string, NavigationCount>> = {
    projects:
      needAttention > 0
        ? { value: needAttention, meaning: "need attention", tone: "retry" }
        : { value: projects.length, meaning: "in total" },
    deployments: { value: inFlight.length, meaning: "in flight", tone: "run" },
  };
  return PAGES.map((page) => ({ ...page, count: counts[page.section] }));
}

/** Warns that the page may be stale while there is no connection. */
function Connection(): JSX.Element {
  const { live } = useSession();
  const rerender = useRerender();
  useEffect(() => live.listen(() => rerender()), [live]);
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

function CurrentPage({ route }: { readonly route: Route }): JSX.Element {
  const page = renderPage(PAGES, route);
  if (page !== undefined) return page;
  return (
    <Page title="Page not found">
      <EmptyState icon="search" title="The dashboard has no page at this address">
        Check that the URL is complete, or <a href={linkTo([])}>view your projects</a>.
      </EmptyState>
    </Page>
  );
}
