/** The navigation: a sidebar on a desktop, and a tab bar with a "More" menu on a phone. */
import { Fragment, type JSX } from "preact";
import { useEffect, useState } from "preact/hooks";

import { hrefTo, type UiRoute } from "../browser/route.ts";
import { Icon, type IconName } from "../components/icon.tsx";
import type { StatusTone } from "../components/status-badge.tsx";
import { compactNumber } from "../text/compact-number.ts";

export type NavigationBadgeCount = {
  readonly value: number;
  /** What is counted, such as "in flight". It follows the number. */
  readonly meaning: string;
  readonly tone?: StatusTone;
};

export type NavigationEntry = {
  readonly name: string;
  readonly icon: IconName;
  /** The title of the entry's group. The entries of a group must be adjacent. */
  readonly group: string;
  /** The first path segment of the page's links, or "" for the root page. */
  readonly section: string;
  /** A count of zero is not shown. */
  readonly count?: NavigationBadgeCount | undefined;
};

export type PageRoute = NavigationEntry & {
  /** The number of path segments that may follow the section. Default: 0. */
  readonly depth?: number;
  /** Renders the page, or returns undefined if there is no such page. `rest` holds the segments after the section. */
  readonly show: (query: UiRoute["query"], ...rest: Array<string | undefined>) => JSX.Element | undefined;
};

export function renderRoute(pages: readonly PageRoute[], { path, query }: UiRoute): JSX.Element | undefined {
  const [section = "", ...rest] = path;
  const page = pages.find((each) => each.section === section);
  return rest.length > (page?.depth ?? 0) ? undefined : page?.show(query, ...rest);
}

type NavigationProps = { readonly entries: readonly NavigationEntry[]; readonly section: string };

/** The number of places in the tab bar of a phone. If there are more entries, the last place opens a menu. */
const PLACES = 5;

export function Navigation({ entries, section }: NavigationProps): JSX.Element {
  const [isOpen, setIsOpen] = useState(false);
  useEffect(() => setIsOpen(false), [section]);
  const tabs = entries.length > PLACES ? PLACES - 1 : PLACES;
  const isInMenu = entries.findIndex((entry) => entry.section === section) >= tabs;
  return (
    <nav aria-label="Pages" class={isOpen ? "open" : undefined}>
      {entries.map((entry, index) => (
        <Fragment key={entry.section}>
          {entry.group !== entries[index - 1]?.group && <p>{entry.group}</p>}
          <a
            class={index < tabs ? "tab" : undefined}
            href={hrefTo([entry.section])}
            aria-current={section === entry.section ? "page" : undefined}
            onClick={() => setIsOpen(false)}
          >
            <Icon name={entry.icon} />
            <span>{entry.name}</span> <Count count={entry.count} />
          </a>
        </Fragment>
      ))}
      {entries.length > tabs && (
        <button
          class={isInMenu ? "current" : undefined}
          aria-expanded={isOpen}
          onClick={() => setIsOpen(!isOpen)}
        >
          <Icon name={isOpen ? "close" : "more"} />
          More
        </button>
      )}
    </nav>
  );
}

function Count({ count }: Pick<NavigationEntry, "count">): JSX.Element | null {
  if (count === undefined || count.value === 0) return null;
  const { value, meaning, tone = "calm" } = count;
  return (
    <span class={`count ${tone}`} title={`${value.toLocaleString("en-US")} ${meaning}`}>
      {compactNumber(value)} <span class="unseen">{meaning}</span>
    </span>
  );
}
