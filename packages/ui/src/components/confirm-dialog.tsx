/** A confirmation dialog for actions that affect other people. It describes what will happen. */
import type { ComponentChildren, JSX } from "preact";
import { useId, useState } from "preact/hooks";

import { Dialog, DismissButton } from "./dialog.tsx";
import { SafeText } from "./escaped-text.tsx";
import { formValue, Form } from "./form.tsx";
import { REASON_KEY, ReasonField } from "./reason-field.tsx";

type ConfirmDialogProps = {
  /** Must name the affected object, unless `subject` does. */
  readonly title: string;
  readonly subject?: ComponentChildren;
  readonly yes: string;
  readonly no?: string | undefined;
  /** True if the action cannot easily be undone. */
  readonly isFinal?: boolean;
  readonly isPossible?: boolean;
  /** If true, the dialog asks for a reason for the audit log. */
  readonly takesReason?: boolean;
  readonly onYes: (reason: string | undefined) => void;
  readonly onEnd: () => void;
  readonly children: ComponentChildren;
};

export function ConfirmDialog(props: ConfirmDialogProps): JSX.Element {
  const { title, yes, no = "Cancel", isFinal = false, isPossible = true, takesReason = false } = props;
  const { subject, onYes, onEnd, children } = props;
  const heading = useId();
  const submit = (event: SubmitEvent): void => {
    const reason = formValue(event, REASON_KEY);
    onYes(reason === "" ? undefined : reason);
    onEnd();
  };
  return (
    <Dialog isFinal={isFinal} aria-labelledby={heading} onClose={onEnd}>
      <Form onSubmit={submit}>
        <div id={heading}>
          <h2>
            <SafeText>{title}</SafeText>
          </h2>
          {subject}
        </div>
        {children}
        {takesReason && <ReasonField />}
        <div class="actions">
          <button class={isFinal ? "main final" : "main"} disabled={!isPossible}>
            {yes}
          </button>
          <DismissButton>{no}</DismissButton>
        </div>
      </Form>
    </Dialog>
  );
}

type Request = Pick<ConfirmDialogProps, "title" | "subject"> & {
  /** The consequences of the action. */
  readonly text: string;
  readonly details?: ComponentChildren;
  readonly yes: string;
  readonly onYes: () => void;
};

type Confirmation = {
  /** Opens the dialog. Later renders do not change the request, so the user confirms the state that they saw. */
  readonly ask: (request: Request) => void;
  /** Render this outside any form. */
  readonly dialog: JSX.Element | undefined;
};

export function useConfirmation(): Confirmation {
  const [request, setRequest] = useState<Request>();
  return {
    ask: setRequest,
    dialog: request && (
      <ConfirmDialog
        title={request.title}
        subject={request.subject}
        yes={request.yes}
        isFinal
        onYes={request.onYes}
        onEnd={() => setRequest(undefined)}
      >
        <p>{request.text}</p>
        {request.details}
      </ConfirmDialog>
    ),
  };
}
