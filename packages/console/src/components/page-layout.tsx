/** A page of the console, with the CLI command and the API request that return the same data. */
import { cliCommandText, shellQuote } from "@holdfast/protocol";
import {
  UI_BASE_URL,
  errorText,
  hrefTo,
  SafeText,
  PageLayout,
  type CliEquivalentSpec,
  type PageLayoutProps,
} from "@holdfast/ui";
import type { JSX } from "preact";

import { useSession } from "../session/session.ts";
import type { FetchState } from "../session/use-fetch.ts";

const CLI_ADDRESS = "http://localhost:9070";

export type CliAndApiEquivalentSpec = {
  /** The arguments of the equivalent `holdfast` command. Undefined if there is none. */
  readonly cli: readonly string[] | undefined;
  readonly path: string;
  /** The body to POST. If absent, the request is a GET. */
  readonly body?: unknown;
  readonly sql?: string | undefined;
};

type PageProps = Omit<PageLayoutProps, "heading" | "commands"> & {
  /** Defaults to the title. */
  readonly heading?: PageLayoutProps["heading"];
  readonly commands?: CliAndApiEquivalentSpec;
};

export function ConsolePage({ title, heading = title, commands, ...rest }: PageProps): JSX.Element {
  const { hasToken } = useSession();
  const lines = commands === undefined ? [] : toCommands(commands, hasToken);
  return <PageLayout title={`${title} · Holdfast`} heading={heading} commands={lines} {...rest} />;
}

type PlaceholderText = Pick<PageProps, "title" | "heading" | "crumbs"> & {
  readonly failed: string;
};

/**
 * Renders a page that has no data yet. This is deliberately not a component, because the focused heading must remain the
 * same DOM element when the data arrives.
 */
export function loadingPage({ error, isSlow }: FetchState<unknown>, words: PlaceholderText): JSX.Element {
  const { failed, ...page } = words;
  return (
    <ConsolePage {...page} summary={error === undefined ? isSlow && "Loading…" : `${failed}.`}>
      {error !== undefined && (
        <p class="notice stop">
          <SafeText>{errorText(error)}</SafeText>
        </p>
      )}
    </ConsolePage>
  );
}

/** Returns the shell command with these arguments, addressed to this server. */
export function holdfastCommand(args: readonly string[]): string {
  const address = UI_BASE_URL === CLI_ADDRESS ? [] : ["--admin-url", UI_BASE_URL];
  return cliCommandText(...args, ...address);
}

function toCommands(
  { cli, path, body, sql }: CliAndApiEquivalentSpec,
  hasToken: boolean,
): readonly CliEquivalentSpec[] {
  const token = hasToken ? ' --header "authorization: Bearer $HOLDFAST_TOKEN"' : "";
  const posted = body === undefined ? "" : ` --json ${shellQuote(JSON.stringify(body))}`;
  return [
    ...(cli === undefined ? [] : [{ name: "CLI", command: holdfastCommand(cli) }]),
    ...(sql === undefined
      ? []
      : [{ name: "SQL", command: holdfastCommand(["sql", sql]), href: hrefTo(["sql"], { q: sql }) }]),
    { name: "curl", command: `curl${token} ${shellQuote(`${UI_BASE_URL}${path}`)}${posted}` },
  ];
}
