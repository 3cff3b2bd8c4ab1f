/** What is around every page: its name, what is true everywhere, and the ways to the other pages. */
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useState } from "preact/hooks";

import { linkTo, type Place } from "./place.ts";
import { ThemeButton } from "./theme-button.tsx";

type Entry = {
  readonly name: string;
  /** First part of its addresses; "" for the one without. */
  readonly section: string;
};

type ShellProps = {
  /** Of the product. */
  readonly name: string;
  readonly place: Place;
  /** In the order of the navigation. */
  readonly pages: readonly Entry[];
  /** In the header, behind the name. */
  readonly status?: ComponentChildren;
  /** In the header, at its end. */
  readonly account?: ComponentChildren;
  readonly children: ComponentChildren;
};

export function Shell({ name, place, pages, status, account, children }: ShellProps): JSX.Element {
  // A new page begins at its top, and screen readers read its heading.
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
        To the content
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

/** A phone has room for a few pages; the others are behind "More". */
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
