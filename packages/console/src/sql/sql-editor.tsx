/**
 * The SQL input field, with autocompletion. Arrow keys select a suggestion, Tab or Enter accepts it, and Escape closes the
 * list.
 */
import { Form, isImeComposing } from "@holdfast/ui";
import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";

import { completeSql, type SqlCompletions, type AutocompleteSchema } from "./autocomplete.ts";

type SqlFieldProps = {
  readonly text: string;
  readonly schema: AutocompleteSchema;
  readonly onChange: (text: string) => void;
  readonly onRun: (text: string) => void;
};

const NOTHING: SqlCompletions = { from: 0, words: [] };
const ROWS_MIN = 4;
const ROWS_MAX = 20;

export function SqlEditor({ text, schema, onChange, onRun }: SqlFieldProps): JSX.Element {
  const field = useRef<HTMLTextAreaElement>(null);
  const [offered, setOffered] = useState(NOTHING);
  const [chosen, setChosen] = useState(0);
  const { words, from } = offered;

  const type = (area: HTMLTextAreaElement): void => {
    onChange(area.value);
    setOffered(completeSql(area.value, area.selectionStart, schema));
    setChosen(0);
  };
  const take = (word: string): void => {
    const area = field.current;
    if (area === null) return;
    area.setRangeText(word, from, area.selectionStart, "end");
    onChange(area.value);
    setOffered(NOTHING);
    area.focus();
  };
  const press = (event: KeyboardEvent): void => {
    if (isImeComposing(event)) return;
    if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) {
      event.preventDefault();
      setOffered(NOTHING);
      onRun(text);
      return;
    }
    const word = words[chosen];
    if (word === undefined) return;
    const step = event.key === "ArrowDown" ? 1 : event.key === "ArrowUp" ? -1 : 0;
    if (step !== 0) setChosen((chosen + step + words.length) % words.length);
    else if (event.key === "Tab" || event.key === "Enter") take(word);
    else if (event.key === "Escape") setOffered(NOTHING);
    else return;
    event.preventDefault();
  };

  return (
    <Form onSubmit={() => onRun(text)}>
      <textarea
        ref={field}
        aria-label="Statement"
        aria-autocomplete="list"
        aria-controls="names"
        aria-activedescendant={words.length === 0 ? undefined : `name-${chosen}`}
        rows={Math.min(ROWS_MAX, Math.max(ROWS_MIN, text.split("\n").length))}
        spellcheck={false}
        autocomplete="off"
        dir="ltr"
        value={text}
        onInput={({ currentTarget }) => type(currentTarget)}
        onKeyDown={press}
        onBlur={() => setOffered(NOTHING)}
      />
      <Suggestions words={words} chosen={chosen} onTake={take} />
      <div class="actions">
        <button class="main">Run</button>
        <span class="hint">Ctrl+Enter</span>
      </div>
    </Form>
  );
}

type SuggestionsProps = {
  readonly words: readonly string[];
  readonly chosen: number;
  readonly onTake: (word: string) => void;
};

function Suggestions({ words, chosen, onTake }: SuggestionsProps): JSX.Element {
  return (
    <ul id="names" role="listbox" aria-label="Suggestions" class="names" hidden={words.length === 0}>
      {words.map((word, index) => (
        <li
          key={word}
          id={`name-${index}`}
          role="option"
          aria-selected={index === chosen}
          // Use `mousedown` instead of `click`. It fires before the field loses focus and the list closes.
          onMouseDown={(event) => {
            event.preventDefault();
            onTake(word);
          }}
        >
          {word}
        </li>
      ))}
    </ul>
  );
}
