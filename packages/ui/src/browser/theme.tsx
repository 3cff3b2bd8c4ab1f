/** The light and dark themes. The system preference applies until the user chooses a theme. */
import type { JSX } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";

import { Icon } from "../components/icon.tsx";
import { useMediaQuery } from "./use-media.ts";

export type Theme = "light" | "dark";

const STORED_AS = "holdfast.theme";
const CHANGED = "themechange";

function chosenTheme(): Theme | undefined {
  const stored = localStorage.getItem(STORED_AS);
  return stored === "light" || stored === "dark" ? stored : undefined;
}

/** Applies the theme that the user has chosen. Call this before the first render. */
export function applyTheme(): void {
  document.documentElement.style.colorScheme = chosenTheme() ?? "";
}

/** Returns the current theme, and renders again when it changes. */
export function useTheme(): Theme {
  const prefersDark = useMediaQuery("(prefers-color-scheme: dark)");
  const [chosen, setChosen] = useState(chosenTheme);
  useLayoutEffect(() => {
    const update = (): void => setChosen(chosenTheme());
    addEventListener(CHANGED, update);
    return () => removeEventListener(CHANGED, update);
  }, []);
  return chosen ?? (prefersDark ? "dark" : "light");
}

export function ThemeButton(): JSX.Element {
  const other = useTheme() === "dark" ? "light" : "dark";
  const change = (): void => {
    localStorage.setItem(STORED_AS, other);
    applyTheme();
    dispatchEvent(new Event(CHANGED));
  };
  const label = `Switch to the ${other} theme`;
  return (
    <button class="plain" aria-label={label} title={label} onClick={change}>
      <Icon name={other === "dark" ? "moon" : "sun"} />
    </button>
  );
}
