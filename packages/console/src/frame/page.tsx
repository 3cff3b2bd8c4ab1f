/** The page layout. The heading summarizes the page's data, and the footer shows the equivalent CLI command or API request. */
import { shellWord } from "@holdfast/protocol";
import { ADDRESS, errorText, linkTo, Sheet } from "@holdfast/ui";
import type { ComponentChildren, JSX } from "preact";

import { SameOutside } from "./same-outside.tsx";
import { useSession } from "./session.ts";
import type { Answer } from "./use-answer.ts";

/** The CLI's default admin URL. */
const CLI_ADDRESS = "http://localhost:9070";

type Same = {
  /** The arguments of the equivalent `holdfast` command. Undefined if there is none. */
  readonly cli: readonly string[] | undefined;
  /** The path and query of the equivalent admin API request. */
  readonly path: string;
  /** The body to POST. If absent, the request is a GET. */
  readonly body?: unknown;
  /** The equivalent SQL statement. */
  readonly sql?: string | undefined;
};

type PageProps = {
  /** The title of the browser window or tab. */
  readonly title: string;
  readonly heading: ComponentChildren;
  readonly same?: Same;
  readonly children?: ComponentChildren;
};

export function Page({ title, heading, same, children }: PageProps): JSX.Element {
  return (
    <Sheet title={`${title} · Holdfast`} heading={heading}>
      {children}
      {same !== undefined && <SameAs {...same} />}
    </Sheet>
  );
}

type UnansweredWords = {
  readonly title: string;
  /** The heading while loading. Defaults to the title. */
  readonly heading?: string;
  /** The heading after an error. */
  readonly failed: string;
  /** The text shown while loading is slow. Defaults to "Loading…". */
  readonly slow?: string;
};

/**
 * Renders a page that has no data yet. This is deliberately not a component, because the focused heading must remain the
 * same DOM element when the data arrives.
 */
export function unanswered({ error, isSlow }: Answer<unknown>, words: UnansweredWords): JSX.Element {
  const { title, heading = title, failed, slow = "Loading…" } = words;
  return (
    <Page title={title} heading={error === undefined ? heading : failed}>
      <p class="lead">{error === undefined ? isSlow && slow : errorText(error)}</p>
    </Page>
  );
}

function SameAs({ cli, path, body, sql }: Same): JSX.Element {
  const { hasToken } = useSession();
  const address = ADDRESS === CLI_ADDRESS ? [] : ["--admin-url", ADDRESS];
  const token = hasToken ? ' --header "authorization: Bearer $HOLDFAST_TOKEN"' : "";
  const posted = body === undefined ? "" : ` --json ${shellWord(JSON.stringify(body))}`;
  const commands = {
    CLI: cli === undefined ? undefined : holdfast([...cli, ...address]),
    SQL: sql === undefined ? undefined : holdfast(["sql", sql, ...address]),
    curl: `curl${token} ${shellWord(`${ADDRESS}${path}`)}${posted}`,
  };
  return (
    <SameOutside
      commands={commands}
      beside={(way) => (way === "SQL" ? <a href={linkTo(["sql"], { q: sql })}>Open</a> : undefined)}
    />
  );
}

function holdfast(words: readonly string[]): string {
  return ["holdfast", ...words].map(shellWord).join(" ");
}
