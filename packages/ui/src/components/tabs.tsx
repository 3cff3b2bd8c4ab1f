import type { ComponentChildren, JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";

export type Tab = { readonly name: string; readonly href: string; readonly isCurrent: boolean };

type TabsProps = {
  readonly label: string;
  readonly tabs: readonly Tab[];
  /** Controls at the end of the row. */
  readonly children?: ComponentChildren;
};

export function Tabs({ label, tabs, children }: TabsProps): JSX.Element {
  const list = useRef<HTMLUListElement>(null);
  // On a phone, the row scrolls. Keep the current tab in view.
  useEffect(() => {
    const tab = list.current?.querySelector("[aria-current]");
    list.current?.scrollBy({ left: tab ? tab.getBoundingClientRect().left - innerWidth / 2 : 0 });
  }, [tabs.find(({ isCurrent }) => isCurrent)?.name]);
  return (
    <div class="views">
      <ul ref={list} aria-label={label}>
        {tabs.map(({ name, href, isCurrent }) => (
          <li key={name}>
            <a href={href} aria-current={isCurrent ? "true" : undefined}>
              {name}
            </a>
          </li>
        ))}
      </ul>
      {children}
    </div>
  );
}
