/** A page: its heading is the answer, its last line is how to get the same without the page. */
import { shellWord } from "@holdfast/protocol";
import { ADDRESS, errorText, linkTo, Sheet } from "@holdfast/ui";
import type { ComponentChildren, JSX } from "preact";

import { SameOutside } from "./same-outside.tsx";
import { useSession } from "./session.ts";
import type { Answer } from "./use-answer.ts";

/** The default address of the command line. */
const CLI_ADDRESS = "http://localhost:9070";

type Same = {
  /** Words behind `holdfast`. Undefined if it has no command for this. */
  readonly cli: readonly string[] | undefined;
  /** Path and query of the admin API. */
  readonly path: string;
  /** What to post there. Default: a GET. */
  readonly body?: unknown;
  /** The statement that gives the same. */
  readonly sql?: string | undefined;
};

type PageProps = {
  /** For the window, and for the list of open tabs. */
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
  /** Default: the title. */
  readonly heading?: string;
  /** The heading after an error. */
  readonly failed: string;
  /** Default "Reading…". */
  readonly slow?: string;
};

/** A page before its first answer. It is no component: the heading has the focus, and must stay the same element when the answer comes. */
export function unanswered({ error, isSlow }: Answer<unknown>, words: UnansweredWords): JSX.Element {
  const { title, heading = title, failed, slow = "Reading…" } = words;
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
