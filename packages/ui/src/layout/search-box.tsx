/** The search button in the header, and the dialog that it opens. Ctrl-K or Command-K opens the dialog from anywhere. */
import type { JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";

import { hrefTo } from "../browser/route.ts";
import { SafeText } from "../components/escaped-text.tsx";
import { Icon, type IconName } from "../components/icon.tsx";
import { isImeComposing } from "../components/input-events.ts";
import { Badge, type BadgeState } from "../components/status-badge.tsx";
import { errorText } from "../text/error-text.ts";
import type { NavigationEntry } from "./navigation.tsx";

export type SearchBoxItem = {
  readonly title: string;
  /** The kind of the item, or its context. */
  readonly detail: string;
  readonly icon: IconName;
  readonly state?: BadgeState;
  readonly href: string;
  /** True for a further search instead of a match. It is listed last. */
  readonly isFallback?: boolean;
};

export type SearchBoxSource = {
  /** What can be found, such as "IDs, keys or tags". */
  readonly subjects: string;
  /** Returns the matches for a non-empty string, best first. */
  readonly find: (text: string) => Promise<readonly SearchBoxItem[]>;
};

type SearchProps = { readonly search: SearchBoxSource; readonly pages: readonly NavigationEntry[] };

/** The delay between the last keystroke and the request. */
const TYPING_MS = 120;

export function SearchBox({ search, pages }: SearchProps): JSX.Element {
  const [isOpen, setIsOpen] = useState(false);
  useLayoutEffect(() => {
    const open = (event: KeyboardEvent): void => {
      if (
        !(event.ctrlKey || event.metaKey) ||
        event.shiftKey ||
        event.altKey ||
        event.key.toLowerCase() !== "k"
      )
        return;
      event.preventDefault();
      if (document.querySelector("dialog[open]") === null) setIsOpen(true);
    };
    addEventListener("keydown", open);
    return () => removeEventListener("keydown", open);
  }, []);
  return (
    <>
      <button class="search-button" aria-keyshortcuts="Control+K Meta+K" onClick={() => setIsOpen(true)}>
        <Icon name="search" />
        <span>Search {search.subjects}</span>
        <kbd aria-hidden="true">{/Mac|iPhone|iPad/.test(navigator.userAgent) ? "⌘ K" : "Ctrl K"}</kbd>
      </button>
      {isOpen && <SearchDialog search={search} pages={pages} onClose={() => setIsOpen(false)} />}
    </>
  );
}

type Results = { readonly text: string; readonly items: readonly SearchBoxItem[]; readonly error?: unknown };

/** Returns the latest results. Their `text` differs from the given text while a request is in flight. */
function useResults({ search, pages }: SearchProps, text: string): Results {
  const matchingPages = pages
    .filter(({ name }) => name.toLowerCase().includes(text.toLowerCase()))
    .map(({ name, icon, section }) => ({ title: name, detail: "Page", icon, href: hrefTo([section]) }));
  const [results, setResults] = useState<Results>({ text, items: matchingPages });
  const previous = useRef(Promise.resolve());
  useLayoutEffect(() => {
    let isCurrent = true;
    const find = async (): Promise<Results> => {
      try {
        const items: SearchBoxItem[] = [...(text === "" ? [] : await search.find(text)), ...matchingPages];
        return {
          text,
          items: items.sort((a, b) => Number(a.isFallback === true) - Number(b.isFallback === true)),
        };
      } catch (error) {
        return { text, items: matchingPages, error };
      }
    };
    // Only one request is in flight, because the server completes a search even if its result is no longer needed.
    const timer = setTimeout(() => {
      previous.current = previous.current.then(async () => {
        const found = isCurrent ? await find() : undefined;
        if (isCurrent && found !== undefined) setResults(found);
      });
    }, TYPING_MS);
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [text]);
  return results;
}

function SearchDialog({ onClose, ...props }: SearchProps & { readonly onClose: () => void }): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null);
  const [typed, setTyped] = useState("");
  const [active, setActive] = useState(0);
  /** True if Enter was pressed. The active result opens once the results belong to the typed text. */
  const [isSubmitted, setIsSubmitted] = useState(false);
  const { text, items, error } = useResults(props, typed.trim());
  const isCurrent = text === typed.trim();
  const index = Math.min(active, items.length - 1);
  const open = ({ href }: SearchBoxItem): void => {
    dialog.current?.close();
    location.hash = href;
  };
  useLayoutEffect(() => dialog.current?.showModal(), []);
  useLayoutEffect(() => {
    if (!isSubmitted || !isCurrent) return;
    setIsSubmitted(false);
    if (items[index] !== undefined) open(items[index]);
  }, [isSubmitted, isCurrent]);
  useLayoutEffect(() => {
    document.getElementById(`result-${index}`)?.scrollIntoView({ block: "nearest" });
  }, [index]);
  const onKeyDown = (event: KeyboardEvent): void => {
    if (isImeComposing(event)) return;
    if (event.key === "Enter") setIsSubmitted(true);
    else if (event.key === "ArrowDown") setActive(index + 1 < items.length ? index + 1 : 0);
    else if (event.key === "ArrowUp") setActive(Math.max(0, (index > 0 ? index : items.length) - 1));
    else return;
    event.preventDefault();
  };
  return (
    <dialog
      class="search"
      ref={dialog}
      aria-label="Search"
      onClose={onClose}
      onClick={({ target }) => target === dialog.current && dialog.current?.close()}
    >
      <div class="search-field">
        <Icon name="search" />
        <input
          role="combobox"
          aria-label={`Search ${props.search.subjects}`}
          placeholder={`Search ${props.search.subjects}`}
          aria-expanded={items.length > 0}
          aria-controls="results"
          aria-activedescendant={index < 0 ? undefined : `result-${index}`}
          autocomplete="off"
          autocapitalize="off"
          spellcheck={false}
          onKeyDown={onKeyDown}
          onInput={({ currentTarget }) => {
            setTyped(currentTarget.value);
            setActive(0);
            setIsSubmitted(false);
          }}
        />
        <button class="plain" aria-label="Close" onClick={() => dialog.current?.close()}>
          <Icon name="close" />
        </button>
      </div>
      <ResultList items={items} active={index} onPoint={setActive} onOpen={open} />
      <p role="status">
        {error !== undefined
          ? errorText(error)
          : isCurrent && items.every((item) => item.isFallback) && "No matches."}
      </p>
    </dialog>
  );
}

type ResultListProps = {
  readonly items: readonly SearchBoxItem[];
  readonly active: number;
  readonly onPoint: (index: number) => void;
  readonly onOpen: (item: SearchBoxItem) => void;
};

function ResultList({ items, active, onPoint, onOpen }: ResultListProps): JSX.Element {
  return (
    <ul id="results" role="listbox" aria-label="Results" hidden={items.length === 0}>
      {items.map((item, index) => (
        <li
          key={index}
          id={`result-${index}`}
          role="option"
          aria-selected={index === active}
          onPointerMove={() => onPoint(index)}
          onClick={() => onOpen(item)}
        >
          <Icon name={item.icon} />
          <SafeText>{item.title}</SafeText>
          {item.state !== undefined && <Badge {...item.state} />}
          <small>
            <SafeText>{item.detail}</SafeText>
          </small>
        </li>
      ))}
    </ul>
  );
}
