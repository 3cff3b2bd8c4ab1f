/** The list's filter bar: the active filters as chips, and a small form to add one. */
import {
  formatTagFilter,
  INVOCATION_FILTERS,
  WAIT_REASONS,
  INVOCATION_STATUSES,
  parseTagFilter,
  splitTag,
  formatTags,
  type FilterType,
  type CallFilterName,
} from "@holdfast/protocol";
import { formValue, Form, TextInput, SafeText } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { FILTER_LABELS } from "../components/filter-labels.ts";
import { waitReasonBadge } from "../components/invocation-badges.ts";
import { searchFieldProps } from "./list-keyboard-shortcuts.tsx";
import { validateCallFilter, type CallListFilters } from "./list-query.ts";

const OFFERED = (Object.keys(FILTER_LABELS) as CallFilterName[]).filter((name) => name !== "ids");
const CHOICES: Readonly<Partial<Record<FilterType, readonly string[]>>> = {
  statuses: INVOCATION_STATUSES,
  reasons: WAIT_REASONS,
  result: ["success", "failure"],
};

const EXAMPLES: Readonly<Partial<Record<FilterType, string>>> = {
  time: "2h, or 2026-01-31T12:00Z",
  duration: "5s",
  tags: "customer=ada",
};

type FilterBarProps = {
  readonly filters: CallListFilters;
  readonly services: readonly string[];
  readonly onChange: (filters: CallListFilters) => void;
};

export function FilterBar({ filters, services, onChange }: FilterBarProps): JSX.Element {
  const chosen = Object.entries(filters) as Array<[CallFilterName, string]>;
  const without = (name: CallFilterName): CallListFilters =>
    Object.fromEntries(chosen.filter(([each]) => each !== name));
  return (
    <div class="filters">
      {chosen.length > 0 && (
        <ul aria-label="Filters">
          {chosen.map(([name, value]) => (
            <li key={name}>
              <span>
                {FILTER_LABELS[name]}{" "}
                <b>
                  <SafeText>{filterLabels(name, value).join(", ")}</SafeText>
                </b>
              </span>
              <button
                aria-label={`Remove filter: ${FILTER_LABELS[name]}`}
                onClick={() => onChange(without(name))}
              >
                ×
              </button>
            </li>
          ))}
        </ul>
      )}
      <SearchField onFind={(found) => onChange({ ...without("key"), ...found })} />
      <AddFilter services={services} onAdd={(name, value) => onChange(withFilter(filters, name, value))} />
    </div>
  );
}

/** Adds a filter, replacing its previous value. A tag filter replaces only the tag with the same name. */
function withFilter(filters: CallListFilters, name: CallFilterName, value: string): CallListFilters {
  const tag = name === "tags" ? splitTag(value) : undefined;
  if (tag === undefined) return { ...filters, [name]: value };
  return { ...filters, tags: formatTagFilter({ ...parseTagFilter(filters.tags ?? ""), [tag[0]]: tag[1] }) };
}

function filterLabels(name: CallFilterName, value: string): readonly string[] {
  const tags = name === "tags" ? parseTagFilter(value) : undefined;
  return tags === undefined ? value.split(",").map((each) => valueLabel(name, each)) : formatTags(tags);
}

function valueLabel(name: CallFilterName, value: string): string {
  const reason = name === "reason" ? WAIT_REASONS.find((each) => each === value) : undefined;
  return reason === undefined ? value : waitReasonBadge(reason).word;
}

function SearchField({ onFind }: { readonly onFind: (found: CallListFilters) => void }): JSX.Element {
  const submit = (event: SubmitEvent): void => {
    const text = formValue(event, "text");
    if (text !== "") onFind(text.startsWith("inv_") ? { idPrefix: text } : { key: text });
    (event.target as HTMLFormElement).reset();
  };
  return (
    <Form onSubmit={submit} role="search">
      <TextInput
        {...searchFieldProps}
        name="text"
        type="search"
        aria-label="Search by ID or key"
        placeholder="ID or key"
      />
      <button>Search</button>
    </Form>
  );
}

type AddFilterProps = {
  readonly services: readonly string[];
  readonly onAdd: (name: CallFilterName, value: string) => void;
};

function AddFilter({ services, onAdd }: AddFilterProps): JSX.Element {
  const [name, setName] = useState<CallFilterName>("service");
  const [problem, setProblem] = useState<string>();
  const { kind } = INVOCATION_FILTERS[name];
  const choices = CHOICES[kind];

  const submit = (event: SubmitEvent): void => {
    const value = formValue(event, "value");
    const wrong = validateCallFilter(name, value, Date.now());
    setProblem(wrong);
    if (wrong !== undefined) return;
    onAdd(name, value);
    (event.target as HTMLFormElement).reset();
  };

  return (
    <Form onSubmit={submit}>
      <select
        aria-label="Filter by"
        value={name}
        onChange={({ currentTarget }) => {
          setName(currentTarget.value as CallFilterName);
          setProblem(undefined);
        }}
      >
        {OFFERED.map((each) => (
          <option key={each} value={each}>
            {FILTER_LABELS[each]}
          </option>
        ))}
      </select>
      {choices === undefined ? (
        <TextInput
          key={name}
          name="value"
          type="text"
          aria-label={FILTER_LABELS[name]}
          aria-invalid={problem !== undefined}
          aria-describedby="filter-problem"
          placeholder={EXAMPLES[kind]}
          list={name === "service" ? "services" : undefined}
        />
      ) : (
        <select key={name} name="value" aria-label={FILTER_LABELS[name]}>
          {choices.map((choice) => (
            <option key={choice} value={choice}>
              {valueLabel(name, choice)}
            </option>
          ))}
        </select>
      )}
      <datalist id="services">
        {services.map((service) => (
          <option key={service} value={service} />
        ))}
      </datalist>
      <button>Filter</button>
      <span class="problem" id="filter-problem" role="alert">
        {problem}
      </span>
    </Form>
  );
}
