/** A form that creates a schedule or previews when it would run. */
import type { ScheduleInfo, ScheduleOptions } from "@holdfast/client";
import { OVERLAP_POLICIES, parseExactJson } from "@holdfast/protocol";
import { formValue, Form, navigate, TextInput } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { ErrorAlert, useAsyncAction } from "../components/use-async-action.tsx";
import { useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";
import { NextOccurrenceList, ScheduleWarnings } from "./schedule-status.tsx";

type Field = readonly [name: string, label: string, placeholder: string];

const TIMING: readonly Field[] = [
  ["cron", "Cron expression", "For example, 0 2 * * MON-FRI"],
  ["zone", "Time zone", "UTC"],
  ["every", "Interval, instead of cron", "For example, 15m"],
];
const ADVANCED: readonly Field[] = [
  ["key", "Key", "Required for an object"],
  ["scope", "Scope", "For example, a customer"],
  ["limitKey", "Limit key", "Within the scope"],
  ["start", "Start", "For example, 2030-01-31T08:00Z"],
  ["end", "End", "For example, 2030-12-31"],
  ["jitter", "Jitter", "For example, 5m"],
  ["catchUp", "Catch-up window", "Only the latest occurrence"],
  ["description", "Description", ""],
];

export function ScheduleForm({ onCancel }: { readonly onCancel: () => void }): JSX.Element {
  const { admin } = useSession();
  const { isBusy, problem, perform, submitting } = useAsyncAction();
  const [preview, setPreview] = useState<ScheduleInfo>();
  const create = async (event: Event, dryRun: boolean): Promise<void> => {
    const [service = "", handler = ""] = formValue(event, "handler").split("/");
    setPreview(undefined);
    const info = await admin.schedules.create(
      formValue(event, "name"),
      { service, handler },
      { ...readOptions(event), dryRun },
    );
    if (dryRun) setPreview(info);
    else navigate(["schedules", info.name]);
  };
  const showPreview = (event: MouseEvent): void => {
    if ((event.currentTarget as HTMLButtonElement).form?.reportValidity() === true)
      void perform(() => create(event, true));
  };
  return (
    <Form class="panel" aria-label="Add a schedule" onSubmit={submitting((event) => create(event, false))}>
      <h2>Add a schedule</h2>
      <Fields />
      <div class="actions">
        <button class="main" disabled={isBusy}>
          Create
        </button>
        <button type="button" onClick={showPreview} disabled={isBusy}>
          Preview
        </button>
        <button type="button" onClick={onCancel}>
          Cancel
        </button>
      </div>
      <ErrorAlert text={problem} />
      {preview?.meaning !== undefined && (
        <p>
          <bdi>{preview.meaning}</bdi>
        </p>
      )}
      <ScheduleWarnings warnings={preview?.warnings} />
      <NextOccurrenceList times={preview?.next ?? []} now={Date.now()} />
    </Form>
  );
}

function Fields(): JSX.Element {
  const { admin } = useSession();
  const { value: services = [] } = useFetch(() => admin.services.list(), []);
  return (
    <>
      <div class="schedule-fields">
        <label>
          Name
          <TextInput placeholder="For example, nightly-report" name="name" required />
        </label>
        <label>
          Handler
          <select name="handler" required>
            {services.flatMap(({ name, handlers }) =>
              handlers.map((handler) => (
                <option key={`${name}/${handler.name}`}>{`${name}/${handler.name}`}</option>
              )),
            )}
          </select>
        </label>
        <label>
          Input <span>as JSON</span>
          <TextInput name="input" />
        </label>
        {TIMING.map(renderField)}
      </div>
      <details class="advanced">
        <summary>Advanced options</summary>
        <div class="schedule-fields">
          {ADVANCED.map(renderField)}
          <label>
            Overlap policy
            <select name="overlap">
              {OVERLAP_POLICIES.map((overlap) => (
                <option key={overlap}>{overlap}</option>
              ))}
            </select>
          </label>
          <label class="check">
            <input type="checkbox" name="pauseOnFailure" value="yes" /> Pause the schedule when a run fails
          </label>
        </div>
      </details>
    </>
  );
}

function renderField([name, label, placeholder]: Field): JSX.Element {
  return (
    <label key={name}>
      {label}
      <TextInput name={name} placeholder={placeholder} />
    </label>
  );
}

/** Reads the options from the form. The server validates them. */
function readOptions(event: Event): ScheduleOptions {
  const texts = [...[...TIMING, ...ADVANCED].map(([name]) => name), "overlap"].map(
    (name) => [name, formValue(event, name)] as const,
  );
  return {
    ...Object.fromEntries(texts.filter(([, text]) => text !== "")),
    ...(formValue(event, "pauseOnFailure") === "" ? {} : { pauseOnFailure: true }),
    input: parseInput(formValue(event, "input")),
  };
}

function parseInput(text: string): unknown {
  try {
    return text === "" ? undefined : parseExactJson(text);
  } catch (error) {
    throw new Error('The input must be valid JSON, such as {"full": true} or "text".', { cause: error });
  }
}
