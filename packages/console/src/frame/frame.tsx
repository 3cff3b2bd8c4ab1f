/** The frame around every page: navigation, server health and sign-in. */
import type { HealthInfo } from "@holdfast/client";
import { incidentCountsText, OPEN_STATUSES, pauseLine, shownLine } from "@holdfast/protocol";
import {
  errorText,
  linkTo,
  Name,
  Shell,
  shownMoment,
  SignIn,
  StateMark,
  usePlace,
  type Place,
} from "@holdfast/ui";
import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";

import { ResumeButton } from "../limits/resume-button.tsx";
import { OnIncidentsChange } from "../overview/use-incidents.ts";
import { WaysOut } from "../services/ways-out.tsx";
import { Live } from "./live.ts";
import { Page } from "./page.tsx";
import { NAVIGATION, PAGES } from "./pages.tsx";
import {
  adminWith,
  IdentityProvider,
  isUnauthorized,
  isUnreachable,
  SessionProvider,
  storedToken,
  storeToken,
  useSession,
  type Session,
} from "./session.ts";
import { useAnswer, type Answer } from "./use-answer.ts";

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
      <SignIn heading="Sign in to Holdfast" label="Admin token" check={checkToken} onToken={enter}>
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
      <button onClick={end}>Sign out</button>
    </>
  );
  return (
    <IdentityProvider value={identity}>
      <Shell name="Holdfast" place={place} pages={NAVIGATION} status={healthText(health)} account={account}>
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
    <Page title="Not found" heading="Page not found">
      <p class="lead">
        Check that the URL is complete. <a href={linkTo([])}>Go to the overview</a>
      </p>
    </Page>
  );
}

function healthText({ value: health, error }: Answer<HealthInfo>): JSX.Element | string {
  if (error !== undefined) {
    return (
      <>
        <StateMark mark="off" tone="stop" /> Disconnected
      </>
    );
  }
  if (health === undefined) return "";
  const { urgent = 0, canWait = 0, acknowledged = 0 } = health.incidents ?? {};
  // The header has room for the most important count only.
  const counts = urgent > 0 ? { urgent } : canWait > 0 ? { canWait } : { acknowledged };
  const incidents = incidentCountsText({ urgent: 0, canWait: 0, acknowledged: 0, ...counts });
  if (health.status === "ok" && incidents !== undefined && (urgent > 0 || health.problems.length === 0)) {
    return (
      <>
        <StateMark mark={urgent > 0 ? "fail" : "ask"} tone={urgent > 0 ? "stop" : "retry"} /> {incidents}
      </>
    );
  }
  if (health.status === "ok" && health.problems.length === 0) {
    return (
      <>
        <StateMark mark="done" tone="calm" /> Server is healthy
      </>
    );
  }
  const { length } = health.problems;
  return (
    <>
      <StateMark mark="fail" tone="stop" />{" "}
      {health.status === "ok" ? `${length} ${length === 1 ? "problem" : "problems"}` : health.status}
    </>
  );
}

/** Shows the server's problems above all other content. */
function Problems({ health }: { readonly health: Answer<HealthInfo> }): JSX.Element {
  const { value, error, at, askAgain } = health;
  return (
    <div class="problems" role="status">
      {error !== undefined && (
        <p>
          <StateMark mark="off" tone="stop" />
          <span>
            {isUnreachable(error) && at !== undefined
              ? `The server has been unreachable since ${shownMoment(at, Date.now())}. This page may be out of date.`
              : errorText(error)}
          </span>
          <button onClick={askAgain}>Reconnect</button>
        </p>
      )}
      {value?.pauses?.map((rule) => (
        <p key={rule.pattern}>
          <StateMark mark="pause" tone="stop" />
          <span>{shownLine(pauseLine(rule))}</span>
          <a href={linkTo(["limits"])}>View limits</a>
          <ResumeButton rule={rule} onDone={askAgain} />
        </p>
      ))}
      {value?.problems.map(({ code, message, deployment }) => (
        <p key={`${code} ${deployment}`}>
          <StateMark mark="fail" tone="stop" />
          <span>{message}.</span>
          {code === "version-unserved" && <a href={linkTo(["services"])}>View details</a>}
          {deployment !== undefined && (
            <a href={linkTo(["invocations"], { deployment, status: OPEN_STATUSES.join(",") })}>
              View invocations
            </a>
          )}
        </p>
      ))}
    </div>
  );
}
