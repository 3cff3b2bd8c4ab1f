/** Switches between the light and dark themes. The system preference applies until the user chooses one. */
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";

type Theme = "light" | "dark";
const STORED_AS = "holdfast.theme";

export function ThemeButton(): JSX.Element {
  const [theme, setTheme] = useState<Theme>(() => chosenTheme() ?? systemTheme());
  useEffect(() => {
    if (chosenTheme() !== undefined) document.documentElement.style.colorScheme = theme;
  }, [theme]);
  const other = theme === "dark" ? "light" : "dark";
  const change = (): void => {
    localStorage.setItem(STORED_AS, other);
    setTheme(other);
  };
  return <button onClick={change}>{other === "dark" ? "Dark" : "Light"}</button>;
}

function chosenTheme(): Theme | undefined {
  const stored = localStorage.getItem(STORED_AS);
  return stored === "light" || stored === "dark" ? stored : undefined;
}

function systemTheme(): Theme {
  return matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
}
