/** The page footer, which shows the commands that return the same data as the page. */
import { CopyButton } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

type SameOutsideProps = {
  /** The commands by label, such as "CLI" or "curl", in display order. Undefined commands are not offered. */
  readonly commands: Readonly<Record<string, string | undefined>>;
  /** Renders extra content next to the command with this label. */
  readonly beside?: (way: string) => JSX.Element | undefined;
};

export function SameOutside({ commands, beside }: SameOutsideProps): JSX.Element | null {
  const [chosen, setChosen] = useState("");
  const possible = Object.entries(commands).flatMap(([way, command]) =>
    command === undefined ? [] : [{ way, command }],
  );
  const shown = possible.find(({ way }) => way === chosen) ?? possible[0];
  if (shown === undefined) return null;
  return (
    <section class="same" aria-label="Equivalent command">
      {possible.map(({ way }) => (
        <button key={way} aria-pressed={way === shown.way} onClick={() => setChosen(way)}>
          {way}
        </button>
      ))}
      <code dir="ltr">{shown.command}</code>
      {beside?.(shown.way)}
      <CopyButton text={shown.command} />
    </section>
  );
}
