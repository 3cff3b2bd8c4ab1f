/** Resolves a promise or awakeable with a value, or rejects it with a reason. Both actions ask for confirmation. */
import type { AdminClient, DecisionInfo } from "@holdfast/client";
import { escapeLine } from "@holdfast/protocol";
import { errorText, Form, ConfirmDialog, useConfirmation } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { InvocationSubject, type NamedInvocation } from "../components/dialog-subjects.tsx";
import { toValuePreview } from "../components/format-value.ts";
import { StoredValueView } from "../components/stored-value.tsx";
import { ErrorAlert, useAsyncAction } from "../components/use-async-action.tsx";
import { requireSafeNumbers, useSchemaForm } from "../forms/use-schema-form.tsx";
import { useHasMinRole, useSession } from "../session/session.ts";

type DecisionFormProps = {
  readonly decision: Pick<DecisionInfo, "promise" | "awakeable" | "schema">;
  /** The invocation that receives the outcome. A promise belongs to its workflow. */
  readonly workflow: NamedInvocation;
  readonly onDone: (message: string) => void;
};

export function SettlePromiseForm({ decision, workflow, onDone }: DecisionFormProps): JSX.Element {
  const { admin } = useSession();
  const { promise, awakeable = "", schema } = decision;
  // Without a schema, the server cannot reject a missing value that the handler needs, and the outcome is final.
  const value = useSchemaForm(schema === true ? undefined : schema, "Value", "Resolve without data");
  const { isBusy, problem, setProblem, perform } = useAsyncAction();
  const { ask, dialog } = useConfirmation();
  const [isRejecting, setIsRejecting] = useState(false);
  const mayAct = useHasMinRole("operator");
  const name = escapeLine(promise ?? awakeable);
  const subject = <InvocationSubject of={workflow} />;

  const settle = (done: string, send: (settling: SettleActions) => Promise<boolean>): void =>
    void perform(async () => {
      try {
        const isFirst = await send(settleActions(admin, decision, workflow));
        onDone(
          isFirst
            ? `${done} ${name}.`
            : "This promise was already resolved or rejected. Its outcome cannot be changed.",
        );
      } catch (error) {
        if (!value.showErrors(error)) throw error;
      }
    });
  const confirmValue = async (): Promise<void> => {
    const entered = value.read();
    if (entered === undefined) return;
    await requireSafeNumbers(admin, workflow.service, entered.text);
    ask({
      title: `Resolve ${name}?`,
      subject,
      text: `The handler continues ${entered.text === "" ? "without a value" : "with this value"}. You cannot change the outcome afterwards.`,
      details: entered.text !== "" && <StoredValueView label="Value" value={toValuePreview(entered.text)} />,
      yes: "Resolve",
      onYes: () => settle("Resolved", ({ resolve }) => resolve(entered.value)),
    });
  };

  if (!mayAct) return <p class="lead">You need the operator role to resolve or reject this promise.</p>;
  return (
    <>
      <Form
        class="decision"
        onSubmit={() => void confirmValue().catch((error) => setProblem(errorText(error)))}
        aria-label={`Promise: ${name}`}
      >
        {value.fields}
        <div class="actions">
          <button class="main" disabled={isBusy}>
            Resolve…
          </button>
          <button type="button" disabled={isBusy} onClick={() => setIsRejecting(true)}>
            Reject…
          </button>
        </div>
        <ErrorAlert text={problem} />
      </Form>
      {dialog}
      {isRejecting && (
        <Rejection
          name={name}
          subject={subject}
          onReject={(reason) => settle("Rejected", ({ reject }) => reject(reason))}
          onEnd={() => setIsRejecting(false)}
        />
      )}
    </>
  );
}

type RejectionProps = {
  readonly name: string;
  readonly subject: JSX.Element;
  readonly onReject: (reason: string) => void;
  readonly onEnd: () => void;
};

function Rejection({ name, subject, onReject, onEnd }: RejectionProps): JSX.Element {
  const [reason, setReason] = useState("");
  return (
    <ConfirmDialog
      title={`Reject ${name}?`}
      subject={subject}
      yes="Reject"
      isFinal
      isPossible={reason !== ""}
      onYes={() => onReject(reason)}
      onEnd={onEnd}
    >
      <p>The handler receives the reason as an error. You cannot change the outcome afterwards.</p>
      <label class="why-field">
        Rejection reason
        <input
          required
          autocomplete="off"
          onInput={({ currentTarget }) => setReason(currentTarget.value.trim())}
        />
      </label>
    </ConfirmDialog>
  );
}

type SettleActions = {
  readonly resolve: (value: unknown) => Promise<boolean>;
  readonly reject: (reason: string) => Promise<boolean>;
};

/** Returns functions that settle the decision. Both return false if it was already settled. */
function settleActions(
  admin: AdminClient,
  { promise, awakeable = "" }: DecisionFormProps["decision"],
  { service, key = "", scope }: DecisionFormProps["workflow"],
): SettleActions {
  if (promise === undefined) return admin.settleAwakeable(awakeable);
  const settling = admin.settlePromise(service, key, promise, scope === undefined ? {} : { scope });
  return {
    resolve: async (value) => (await settling.resolve(value)).first,
    reject: async (reason) => (await settling.reject(reason)).first,
  };
}
