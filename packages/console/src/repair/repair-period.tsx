/** Chooses the period in which the invocations of a repair failed or paused. */
import type { RepairSelection } from "@holdfast/client";
import { Form, formValue, TextInput } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { parseTime } from "../components/parse-time.ts";
import { ErrorAlert } from "../components/use-async-action.tsx";

/** The times as the operator typed them: a duration ago, or a date. `until` can be empty. */
export type RepairPeriod = { readonly since: string; readonly until: string };

/** Returns undefined if a time is invalid. */
export function resolvePeriod({ since, until }: RepairPeriod): RepairSelection | undefined {
  const [from, to] = [since, until].map((text) => parseTime(text, Date.now()));
  if (from === undefined || (until !== "" && to === undefined)) return undefined;
  return { since: from, ...(to !== undefined && { until: to }) };
}

type PeriodFormProps = {
  readonly initial: RepairPeriod;
  readonly onInput: () => void;
  readonly onChange: (period: RepairSelection) => void;
};

export function RepairPeriodForm({ initial, onInput, onChange }: PeriodFormProps): JSX.Element {
  const [isInvalid, setIsInvalid] = useState(() => resolvePeriod(initial) === undefined);
  const submit = (event: SubmitEvent): void => {
    const period = resolvePeriod({ since: formValue(event, "since"), until: formValue(event, "until") });
    setIsInvalid(period === undefined);
    if (period !== undefined) onChange(period);
  };
  return (
    <Form onSubmit={submit} onInput={onInput} aria-label="Period">
      <div class="repair-period">
        <label>
          Failed or paused since
          <TextInput name="since" required defaultValue={initial.since} placeholder="2h, or a date" />
        </label>
        <label>
          Until
          <TextInput name="until" defaultValue={initial.until} placeholder="now" />
        </label>
        <button>Update plan</button>
      </div>
      <ErrorAlert
        text={isInvalid ? "Enter a duration such as 2h, or a date such as 2030-01-31T09:00:00Z." : undefined}
      />
    </Form>
  );
}
