/** A page: its heading and status, a sentence that explains the status, its actions and its content. */
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useState } from "preact/hooks";

import { CopyableCommand } from "../components/copy-button.tsx";
import { LabelLink } from "../components/escaped-text.tsx";
import { Icon } from "../components/icon.tsx";
import { Badge, type BadgeState } from "../components/status-badge.tsx";

export type Breadcrumb = { readonly name: string; readonly href: string };

/** A command that returns the same data as a page. */
export type CliEquivalentSpec = {
  readonly name: string;
  readonly command: string;
  /** A link to a page that runs the command. */
  readonly href?: string;
};

export type PageLayoutProps = {
  readonly title: string;
  readonly heading: ComponentChildren;
  /** Links to the pages above this one, outermost first. */
  readonly crumbs?: readonly Breadcrumb[];
  readonly state?: BadgeState | undefined;
  /** One sentence with the most important information on the page. */
  readonly summary?: ComponentChildren;
  readonly actions?: ComponentChildren;
  readonly commands?: readonly CliEquivalentSpec[];
  readonly children?: ComponentChildren;
};

export function PageLayout(props: PageLayoutProps): JSX.Element {
  const { title, heading, crumbs = [], state, summary, actions, commands = [], children } = props;
  const [showsCommands, setShowsCommands] = useState(false);
  useEffect(() => {
    document.title = title;
  }, [title]);
  return (
    <>
      <div class="page-head">
        {crumbs.length > 0 && (
          <ol class="crumbs" aria-label="Breadcrumbs">
            {crumbs.map(({ name, href }) => (
              <li key={href}>
                <LabelLink href={href} text={name} />
                <Icon name="collapsed" />
              </li>
            ))}
          </ol>
        )}
        <div class="page-name">
          <h1 tabIndex={-1}>{heading}</h1>
          {state !== undefined && <Badge {...state} />}
        </div>
        {summary !== undefined && <p class="summary">{summary}</p>}
        <div class="page-actions">{actions}</div>
        {commands.length > 0 && (
          <button
            class="plain show-commands"
            aria-expanded={showsCommands}
            onClick={() => setShowsCommands(!showsCommands)}
          >
            <Icon name="terminal" /> CLI
          </button>
        )}
      </div>
      {showsCommands && <Commands commands={commands} />}
      {children}
    </>
  );
}

function Commands({ commands }: { readonly commands: readonly CliEquivalentSpec[] }): JSX.Element {
  return (
    <section class="commands" aria-label="Equivalent commands">
      {commands.map(({ name, command, href }) => (
        <div key={name} role="group" aria-label={name}>
          {href === undefined ? (
            <span>{name}</span>
          ) : (
            <a href={href} title="Open in the editor">
              {name}
            </a>
          )}
          <CopyableCommand command={command} />
        </div>
      ))}
    </section>
  );
}
