/** The form for editing the input or a step result in a bulk restart. */
import type { BulkRequest } from "@holdfast/client";
import { errorText, formValue, Form, TextInput } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { parseJsonInput } from "../components/format-value.ts";
import { ErrorAlert } from "../components/use-async-action.tsx";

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
    <details>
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
