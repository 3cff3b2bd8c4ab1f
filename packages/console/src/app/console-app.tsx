/** The frame around every page: navigation, server health and sign-in. */

import type { HealthInfo } from "@holdfast/client";
import type { ServerCounts } from "@holdfast/protocol";
import {
  AppShell,
  EmptyState,
  linkTo,
  type NavigationCount,
  renderPage,
  type Route,
  SignIn,
  useRoute,
} from "@holdfast/ui";
import type { JSX } from "preact";
import { useMemo } from "preact/hooks";

import { Page } from "../components/page.tsx";
import { IncidentsChangeContext } from "../incidents/use-incidents.ts";
import { RemediationProvider } from "../remediation/remediation-buttons.tsx";
import { consoleSearch } from "../search/console-search.ts";
import { LiveUpdates } from "../session/live-updates.ts";
import {
  createAdminClient,
  IdentityProvider,
  isUnauthorized,
  type Session,
  SessionProvider,
  useSession,
  useToken,
} from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";
import { PAGES } from "./page-routes.tsx";
import { ServerProblems, ServerStatus } from "./server-status.tsx";

const HEALTH_MS = 5_000;
const IDENTITY_MS = 60_000;

export function ConsoleApp(): JSX.Element {
  const { token, isSignedOut, signIn, signOut } = useToken();
  const session = useMemo<Session>(() => {
    const admin = createAdminClient(token);
    return { admin, live: new LiveUpdates(admin), hasToken: token !== undefined, end: signOut };
  }, [token]);
  if (isSignedOut) {
    return (
      <SignIn
        logo="anchor"
        heading="Sign in to Holdfast"
        label="Admin token"
        check={(input) => createAdminClient(input).whoami()}
        isUnauthorized={isUnauthorized}
        onToken={signIn}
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

function Frame(): JSX.Element {
  const { admin, hasToken, end } = useSession();
  const route = useRoute();
  const health = useFetch(() => admin.health(), [], HEALTH_MS);
  const { value: identity } = useFetch(() => admin.whoami(), [], IDENTITY_MS);
  const counts = navigationCounts(useFetch(() => admin.counts(), [], HEALTH_MS).value, health.value);
  const pages = PAGES.map((page) => ({ ...page, count: counts[page.section] }));
  return (
    <IdentityProvider value={identity}>
      <AppShell
        name="Holdfast"
        route={route}
        logo="anchor"
        pages={pages}
        search={consoleSearch(admin)}
        status={<ServerStatus health={health} />}
        user={identity}
        onSignOut={hasToken ? end : undefined}
      >
        <ServerProblems health={health} />
        <RemediationProvider onChange={health.refetch}>
          <IncidentsChangeContext.Provider value={health.refetch}>
            <CurrentPage route={route} key={route.path.join("/")} />
          </IncidentsChangeContext.Provider>
        </RemediationProvider>
      </AppShell>
    </IdentityProvider>
  );
}

function CurrentPage({ route }: { readonly route: Route }): JSX.Element {
  const page = renderPage(PAGES, route);
  if (page !== undefined) return page;
  return (
    <Page title="Page not found">
      <EmptyState icon="search" title="The console has no page at this address">
        Check that the URL is complete, or <a href={linkTo([])}>go to the overview</a>.
      </EmptyState>
    </Page>
  );
}

function navigationCounts(
  counts: ServerCounts | undefined,
  health: HealthInfo | undefined,
): Readonly<Record<string, NavigationCount>> {
  const { urgent = 0, canWait = 0, acknowledged = 0 } = health?.incidents ?? {};
  const tone = urgent > 0 ? "stop" : canWait > 0 ? "retry" : "calm";
  return {
    incidents: { value: urgent + canWait + acknowledged, meaning: "open", tone },
    health: { value: health?.problems.length ?? 0, meaning: "unresolved", tone: "stop" },
    ...(counts && {
      invocations: { value: counts.inFlight, meaning: "in flight" },
      failures: { value: counts.backingOff, meaning: "retrying", tone: "retry" },
      decisions: { value: counts.decisions, meaning: "pending", tone: "ask" },
      services: { value: counts.services, meaning: "registered" },
      schedules: { value: counts.schedules, meaning: "defined" },
      limits: { value: counts.limitRules, meaning: "defined" },
      jobs: { value: counts.runningJobs, meaning: "running", tone: "run" },
    }),
  };
}
