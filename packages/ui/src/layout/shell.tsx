/** The layout around every page: the product name, the global status and the navigation. */
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useState } from "preact/hooks";

import { linkTo, type Place } from "./place.ts";
import { ThemeButton } from "./theme-button.tsx";

type Entry = {
  readonly name: string;
  /** The first path segment of the page's links, or "" for the root page. */
  readonly section: string;
};

type ShellProps = {
  /** The product name. */
  readonly name: string;
  readonly place: Place;
  /** The pages, in navigation order. */
  readonly pages: readonly Entry[];
  /** Shown in the header, after the name. */
  readonly status?: ComponentChildren;
  /** Shown at the end of the header. */
  readonly account?: ComponentChildren;
  readonly children: ComponentChildren;
};

export function Shell({ name, place, pages, status, account, children }: ShellProps): JSX.Element {
  // After a navigation, scroll to the top and focus the heading so that screen readers announce it.
  const page = place.path.join("/");
  const [first] = useState(page);
  useEffect(() => {
    if (page === first && document.activeElement === document.body) return;
    scrollTo(0, 0);
    document.querySelector("h1")?.focus({ preventScroll: true });
  }, [page]);
  return (
    <>
      <button class="skip" onClick={() => document.querySelector("h1")?.focus()}>
        Skip to content
      </button>
      <header>
        <b>{name}</b>
        <span class="health">{status}</span>
        <span class="gap" />
        {account}
        <ThemeButton />
      </header>
      <Navigation pages={pages} section={place.path[0] ?? ""} />
      <main>{children}</main>
    </>
  );
}

type NavigationProps = { readonly pages: readonly Entry[]; readonly section: string };

/** The navigation bar. On a phone, only a few pages fit and the rest appear under "More". */
function Navigation({ pages, section }: NavigationProps): JSX.Element {
  const [isOpen, setIsOpen] = useState(false);
  useEffect(() => setIsOpen(false), [section]);
  return (
    <nav aria-label="Pages" class={isOpen ? "open" : undefined}>
      {pages.map(({ name, section: own }) => (
        <a key={name} href={linkTo([own])} aria-current={section === own ? "page" : undefined}>
          {name}
        </a>
      ))}
      <button aria-expanded={isOpen} onClick={() => setIsOpen(!isOpen)}>
        More
      </button>
    </nav>
  );
}
