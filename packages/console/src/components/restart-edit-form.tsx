/** The form for editing the input or a step result in a bulk restart, and the table of steps that would be kept or repeated. */
import type { BulkRequest } from "@holdfast/client";
import type { RestartStepCount } from "@holdfast/protocol";
import { errorText, formValue, Form, formatCount, TextInput, SafeText } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { parseJsonInput } from "./format-value.ts";
import { RerunStepToggle, type RestartChoiceProps } from "./restart-choices.tsx";
import { ErrorAlert } from "./use-async-action.tsx";

export type RestartInputOrResultEdit = Pick<BulkRequest, "patch" | "result">;

type EditFormProps = {
  /** Called when the operator types something that the plan does not yet reflect. */
  readonly onTyped: () => void;
  readonly onEdit: (edit: RestartInputOrResultEdit) => void;
};

export function RestartEditForm({ onTyped, onEdit }: EditFormProps): JSX.Element {
  const [problem, setProblem] = useState<string>();
  const submit = (event: SubmitEvent): void => {
    const [patch = "", step = "", result = ""] = ["patch", "step", "result"].map((name) =>
      formValue(event, name),
    );
    if ((step === "") !== (result === ""))
      return setProblem("To replace a step result, enter both the step name and the new result.");
    try {
      onEdit({
        ...(patch === "" ? {} : { patch: parseJsonInput(patch) as Record<string, unknown> }),
        ...(step === "" ? {} : { result: { step, value: parseJsonInput(result) } }),
      });
      setProblem(undefined);
    } catch (error) {
      setProblem(errorText(error));
    }
  };
  return (
    <details class="run-again">
      <summary>Edit the input or a step result</summary>
      <Form onSubmit={submit} onInput={onTyped}>
        <label>
          Input fields to change <span>as JSON; null removes a field</span>
          <textarea name="patch" rows={3} spellcheck={false} placeholder='{"address": {"zip": "10115"}}' />
        </label>
        <label>
          Step name <span>the restart continues after this step</span>
          <TextInput name="step" type="text" />
        </label>
        <label>
          New step result <span>as JSON</span>
          <textarea name="result" rows={2} spellcheck={false} />
        </label>
        <ErrorAlert text={problem} />
        <button>Preview</button>
      </Form>
    </details>
  );
}

type StepCountsProps = {
  readonly steps: readonly RestartStepCount[];
  /** If undefined, the plan cannot be changed. */
  readonly choice: RestartChoiceProps | undefined;
};

export function RestartStepTable({ steps, choice }: StepCountsProps): JSX.Element {
  return (
    <table class="step-counts" aria-label="Steps">
      <thead>
        <tr>
          <th>Step</th>
          <th>Kept</th>
          <th>Repeated</th>
          <th>Same idempotency key</th>
        </tr>
      </thead>
      <tbody>
        {steps.map(({ name, choiceName, kept, again, failed = 0, sameKey }) => (
          <tr key={name}>
            <td>
              {choice && choiceName !== undefined && (
                <RerunStepToggle
                  step={choiceName}
                  name={name}
                  offered={{ rerun: kept > 0, keep: failed > 0 }}
                  {...choice}
                />
              )}
              <SafeText>{name}</SafeText>
            </td>
            <td>{formatCount(kept)}</td>
            <td>{formatCount(again)}</td>
            <td>{formatCount(sameKey)}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}
