/** Confirms the restart of a selection, with the operator's choices and edits. */
import type { BulkProgress, BulkRequest } from "@holdfast/client";
import { countNoun } from "@holdfast/protocol";
import { Dialog, Form, formValue, REASON_KEY, ReasonField } from "@holdfast/ui";
import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";

import type { BulkActionSpec } from "../components/bulk-actions.ts";
import { DeploymentField, withDeployment } from "../components/deployment-field.tsx";
import { FilterSubject } from "../components/dialog-subjects.tsx";
import { ErrorAlert } from "../components/use-async-action.tsx";
import { BulkConfirmationButtons, useBulkDryRun } from "./bulk-confirmation.tsx";
import { BulkRestartPlan, type BulkRestartChoices } from "./bulk-plan.tsx";
import { RestartEditForm, type RestartInputOrResultEdit } from "./edit-form.tsx";

const EDITED_RESULT_WARNING =
  "New invocations keep all steps up to this one and repeat the later steps, including those that succeeded. The original invocations are not changed.";

type BulkDialogProps = {
  readonly offer: BulkActionSpec;
  readonly request: BulkRequest;
  readonly onConfirm: (request: BulkRequest, plan: BulkProgress, reason: string) => void;
  readonly onClose: () => void;
};

export function BulkRestartDialog({
  offer,
  request: initial,
  onConfirm,
  onClose,
}: BulkDialogProps): JSX.Element {
  const [isTyped, setIsTyped] = useState(false);
  const [edit, setEdit] = useState<RestartInputOrResultEdit>({});
  const [choices, setChoices] = useState<BulkRestartChoices>({});
  const [deployment, setDeployment] = useState<string>();
  const request = withDeployment({ ...withEdit(initial, edit), ...choices }, deployment);
  const dryRun = useBulkDryRun(useMemo(() => [request], [initial, edit, choices, deployment]));
  const { plans, total, problem } = dryRun;
  const [plan] = plans;
  const chooseDeployment = (chosen: string | undefined): void => {
    // Another deployment can have other questions, and the server rejects a choice without a row.
    setChoices({});
    setDeployment(chosen);
  };
  const onEdit = (typed: RestartInputOrResultEdit): void => {
    // With an edited result, the restart has other rows.
    if (typed.result !== undefined || edit.result !== undefined) setChoices({});
    setIsTyped(false);
    setEdit(typed);
  };
  return (
    <Dialog isFinal class="restart-dialog" aria-labelledby="bulk-question" onClose={onClose}>
      <h2 id="bulk-question">
        {plan !== undefined && total === 0
          ? "None of these invocations will be restarted"
          : `${offer.toDo(plan === undefined ? "these invocations" : countNoun(total, "invocation"))}?`}
      </h2>
      <FilterSubject filter={request.filter} />
      <p>{edit.result === undefined ? offer.warning : EDITED_RESULT_WARNING}</p>
      <DeploymentField
        action="restart"
        service={request.filter.service}
        value={deployment}
        onChange={chooseDeployment}
      />
      {plan !== undefined && <BulkRestartPlan plan={plan} choices={choices} onChange={setChoices} />}
      <RestartEditForm onTyped={() => setIsTyped(true)} onEdit={onEdit} />
      <ErrorAlert text={problem} />
      <Form onSubmit={(event) => plan && onConfirm(request, plan, formValue(event, REASON_KEY))}>
        <ReasonField />
        <BulkConfirmationButtons
          dryRun={dryRun}
          label={(count) => (count === undefined ? "Restart" : offer.toDo(count))}
          isDisabled={isTyped}
        />
      </Form>
    </Dialog>
  );
}

/** If the edit replaces a step's result, the invocations resume after that step, regardless of `fromCommand`. */
function withEdit(request: BulkRequest, edit: RestartInputOrResultEdit): BulkRequest {
  const { fromCommand: _, ...rest } = request;
  return { ...(edit.result === undefined ? request : rest), ...edit };
}
