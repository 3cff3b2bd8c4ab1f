/**
 * Edits one state entry. If the state has changed since it was read, the form shows the server's current value alongside the
 * edited value.
 */
import { HoldfastClientError, type StateInfo } from "@holdfast/client";
import { formValue, Form, TextInput, useConfirmation, SafeText } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { parseJsonInput, toValuePreview, formatJson } from "../components/format-value.ts";
import { StoredValueView } from "../components/stored-value.tsx";
import { ErrorAlert, useAsyncAction } from "../components/use-async-action.tsx";

type Change = { readonly entries?: Readonly<Record<string, unknown>>; readonly remove?: readonly string[] };

type EntryEditorProps = {
  /** The object or workflow that has the state, as in "accounts/ada". */
  readonly owner: string;
  readonly state: StateInfo;
  /** The name of the entry. Undefined for a new entry. */
  readonly entry: string | undefined;
  readonly save: (change: Change, expectedVersion: number) => Promise<unknown>;
  readonly read: () => Promise<StateInfo>;
  readonly onDone: () => void;
};

export function StateEntryEditor({ owner, state, entry, save, read, onDone }: EntryEditorProps): JSX.Element {
  /** The server's current state, after a version conflict. */
  const [theirs, setTheirs] = useState<StateInfo>();
  const { isBusy, problem, perform, submitting } = useAsyncAction();
  const { ask, dialog } = useConfirmation();

  const apply = async (change: Change): Promise<void> => {
    try {
      await save(change, (theirs ?? state).version);
      onDone();
    } catch (error) {
      const isConflict = error instanceof HoldfastClientError && error.code === "state-version-conflict";
      if (!isConflict) throw error;
      setTheirs(await read());
    }
  };
  const submit = submitting((event) => apply(readChange(event, entry, theirs ?? state)));
  const remove = (name: string): void =>
    ask({
      title: `Remove the entry ${name} of ${owner}?`,
      text: "Its value is deleted permanently.",
      yes: "Remove entry",
      onYes: () => void perform(() => apply({ remove: [name] })),
    });
  return (
    <>
      <Form class="editor" onSubmit={submit}>
        {entry === undefined && (
          <label>
            Name
            <TextInput name="name" />
          </label>
        )}
        {theirs !== undefined && <ServerValue state={theirs} entry={entry} />}
        <label>
          {entry === undefined ? "Value" : <SafeText>{entry}</SafeText>}{" "}
          <span>as JSON{theirs && ", your version"}</span>
          <textarea
            name="value"
            rows={5}
            spellcheck={false}
            defaultValue={entry === undefined ? "" : formatJson(state.entries[entry])}
            aria-invalid={problem !== undefined}
          />
        </label>
        <div class="actions">
          <button class="main" disabled={isBusy}>
            {theirs === undefined ? "Save" : "Overwrite"}
          </button>
          {entry !== undefined && (
            <button class="final" type="button" disabled={isBusy} onClick={() => remove(entry)}>
              Remove entry…
            </button>
          )}
          <button type="button" onClick={onDone}>
            {theirs === undefined ? "Cancel" : "Discard my changes"}
          </button>
        </div>
        <ErrorAlert text={problem} />
      </Form>
      {dialog}
    </>
  );
}

function readChange(event: SubmitEvent, entry: string | undefined, { entries }: StateInfo): Change {
  const name = entry ?? formValue(event, "name");
  if (name === "") throw new Error("Enter a name for the entry.");
  if (entry === undefined && Object.hasOwn(entries, name))
    throw new Error(`Entry ${name} already exists. Edit that entry instead.`);
  return { entries: { [name]: parseJsonInput(formValue(event, "value")) } };
}

type ServerValueProps = { readonly state: StateInfo; readonly entry: string | undefined };

function ServerValue({ state: { entries, version }, entry }: ServerValueProps): JSX.Element {
  return (
    <>
      <ErrorAlert text="The state was changed after you opened it. Your changes have not been saved." />
      <StoredValueView
        label={`Current value (version ${version})`}
        value={toValuePreview(entry === undefined ? "" : formatJson(entries[entry]))}
      />
    </>
  );
}
