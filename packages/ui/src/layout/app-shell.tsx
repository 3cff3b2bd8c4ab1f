/** The layout around every page: the product name, the search box, the global status and the navigation. */
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useLayoutEffect, useState } from "preact/hooks";

import { startFocusRecovery } from "../browser/focus-recovery.ts";
import { hrefTo, type UiRoute } from "../browser/route.ts";
import { ThemeButton } from "../browser/theme.tsx";
import { SafeText } from "../components/escaped-text.tsx";
import { Icon, type IconName } from "../components/icon.tsx";
import { Navigation, type NavigationEntry } from "./navigation.tsx";
import { SearchBox, type SearchBoxSource } from "./search-box.tsx";

type AppShellProps = {
  readonly name: string;
  readonly logo: IconName;
  readonly route: UiRoute;
  readonly pages: readonly NavigationEntry[];
  readonly search: SearchBoxSource;
  /** Shown in the header, after the search box. */
  readonly status?: ComponentChildren;
  readonly user: { readonly name?: string; readonly role: string } | undefined;
  /** Undefined if the session has no token. The header then does not show the user. */
  readonly onSignOut: (() => void) | undefined;
  readonly children: ComponentChildren;
};

export function AppShell(props: AppShellProps): JSX.Element {
  const { name, logo, route, pages, search, status, user, onSignOut, children } = props;
  useLayoutEffect(startFocusRecovery, []);
  // After a navigation, scroll to the top and focus the heading so that screen readers announce it.
  const page = route.path.join("/");
  const [first] = useState(page);
  useEffect(() => {
    if (page === first && document.activeElement === document.body) return;
    scrollTo(0, 0);
    document.querySelector("h1")?.focus({ preventScroll: true });
  }, [page]);
  return (
    <>
      <header>
        <button class="skip" onClick={() => document.querySelector("h1")?.focus()}>
          Skip to content
        </button>
        <a class="brand" href={hrefTo([])} aria-label={`${name} home`}>
          <Icon name={logo} />
          <b>{name}</b>
        </a>
        <SearchBox search={search} pages={pages} />
        <span class="health">{status}</span>
        <ThemeButton />
        {onSignOut && user && (
          <span class="who">
            {user.name !== undefined && (
              <>
                <SafeText>{user.name}</SafeText>,{" "}
              </>
            )}
            {user.role}
          </span>
        )}
        {onSignOut && (
          <button class="plain" onClick={onSignOut}>
            Sign out
          </button>
        )}
      </header>
      <Navigation entries={pages} section={route.path[0] ?? ""} />
      <main>{children}</main>
    </>
  );
}
