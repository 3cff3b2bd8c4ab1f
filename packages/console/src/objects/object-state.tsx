/** Shows the state of a key. Each edit includes the expected version, so that it cannot overwrite a concurrent change. */
import { countNoun, escapeLine, type StateInfo } from "@holdfast/protocol";
import { errorText, DetailList, formatCount } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { DISPLAYED_VALUE_LENGTH_MAX, toValuePreview, formatJson } from "../components/format-value.ts";
import { withScope } from "../components/inline-labels.tsx";
import { StoredValueView } from "../components/stored-value.tsx";
import { useHasMinRole, useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";
import { StateEntryEditor } from "./state-entry-editor.tsx";

export type ObjectIdentityProps = {
  readonly service: string;
  /** The object's key. Preact reserves the prop name `key`. */
  readonly name: string;
  readonly scope: string | undefined;
};

type StateProps = ObjectIdentityProps & {
  /** The version that the page last received, and when. A clear resets the version, so only the time shows which is newer. */
  readonly polled: { readonly version: number; readonly at: number };
};

export function ObjectStatePanel({ service, name, scope, polled }: StateProps): JSX.Element {
  const { admin } = useSession();
  const inScope = scope === undefined ? {} : { scope };
  const {
    value,
    error,
    at = 0,
    refetch,
  } = useFetch(() => admin.state.get(service, name, inScope), [service, name, scope]);
  const [edited, setEdited] = useState<string>();
  const mayAct = useHasMinRole("operator");
  if (value === undefined) return <p class="lead">{error !== undefined && errorText(error)}</p>;
  const { entries, version, lists } = value;
  const names = Object.keys(entries);
  const done = (): void => {
    setEdited(undefined);
    refetch();
  };
  const editor = (entry: string | undefined): JSX.Element => (
    <StateEntryEditor
      owner={withScope(`${service}/${name}`, inScope.scope)}
      state={value}
      entry={entry}
      save={(change, expectedVersion) =>
        admin.state.patch(service, name, { ...change, expectedVersion }, inScope)
      }
      read={() => admin.state.get(service, name, inScope)}
      onDone={done}
    />
  );
  return (
    <>
      <h2>
        State <span>version {formatCount(version)}</span>
      </h2>
      {polled.at > at && polled.version !== version && (
        <p class="lead" role="status">
          The state has changed since it was loaded. <button onClick={refetch}>Refresh</button>
        </p>
      )}
      {names.length === 0 && lists === undefined && <p class="lead">This key has no state.</p>}
      {names.length > 0 && (
        <ul class="lines entries">
          {names.map((entry) => (
            <li key={entry}>
              {edited === entry ? (
                editor(entry)
              ) : (
                <Entry
                  name={entry}
                  value={entries[entry]}
                  onEdit={mayAct ? () => setEdited(entry) : undefined}
                />
              )}
            </li>
          ))}
        </ul>
      )}
      {edited === "" ? (
        editor(undefined)
      ) : (
        <div class="actions">{mayAct && <button onClick={() => setEdited("")}>Add an entry…</button>}</div>
      )}
      {lists !== undefined && <Lists lists={lists} />}
    </>
  );
}

function Lists({ lists }: Required<Pick<StateInfo, "lists">>): JSX.Element {
  return (
    <>
      <h2>Lists</h2>
      <DetailList
        rows={lists.map(({ name, length, bytes }) => [
          escapeLine(name),
          `${countNoun(length, "item")}, ${countNoun(bytes, "byte")}`,
        ])}
      />
    </>
  );
}

type EntryProps = {
  readonly name: string;
  readonly value: unknown;
  readonly onEdit: (() => void) | undefined;
};

function Entry({ name, value, onEdit }: EntryProps): JSX.Element {
  const text = formatJson(value);
  // For a token with the viewer role, the server sends this placeholder instead of the value.
  const hidden = (value as { readonly $hidden?: unknown } | null)?.$hidden;
  if (onEdit === undefined)
    return (
      <StoredValueView
        label={name}
        value={typeof hidden === "number" ? { bytes: hidden, hidden: true } : toValuePreview(text)}
      />
    );
  return (
    <>
      <StoredValueView label={name} value={toValuePreview(text)} />
      {text.length > DISPLAYED_VALUE_LENGTH_MAX ? (
        <p class="more">This value is too large to edit in the console. Use the CLI instead.</p>
      ) : (
        <button onClick={onEdit} aria-label={`Edit ${name}`}>
          Edit…
        </button>
      )}
    </>
  );
}
