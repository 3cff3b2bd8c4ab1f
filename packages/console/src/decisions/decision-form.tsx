/** A form that resolves a promise or awakeable with a value, or rejects it with a reason. */
import type { AdminClient, DecisionInfo } from "@holdfast/client";
import { shownLine } from "@holdfast/protocol";
import { fieldOf } from "@holdfast/ui";
import type { JSX } from "preact";

import { useValueForm } from "../forms/value-form.tsx";
import { useMay, useSession } from "../frame/session.ts";
import { Problem, useWork } from "../parts/use-work.tsx";

type DecisionFormProps = {
  readonly decision: Pick<DecisionInfo, "promise" | "awakeable" | "schema">;
  /** The workflow run that owns the promise. Not used for an awakeable. */
  readonly workflow: { readonly service: string; readonly key?: string; readonly scope?: string };
  readonly onDone: (said: string) => void;
};

export function DecisionForm({ decision, workflow, onDone }: DecisionFormProps): JSX.Element {
  const { admin } = useSession();
  const { promise, awakeable = "", schema } = decision;
  const value = useValueForm(schema === true ? undefined : schema, "Value");
  const { isBusy, problem, submitting } = useWork();
  const mayAct = useMay("operator");

  const submit = submitting(async (event) => {
    const isRejected = event.submitter?.getAttribute("value") === "reject";
    const reason = fieldOf(event, "reason");
    if (isRejected && reason === "") throw new Error("Enter a reason. The handler receives it as an error.");
    const given = isRejected ? undefined : value.read();
    if (given === undefined && !isRejected) return;
    const settling = settlingOf(admin, decision, workflow);
    try {
      const isFirst = await (given === undefined ? settling.reject(reason) : settling.resolve(given.value));
      const done = `${isRejected ? "Rejected" : "Resolved"} ${promise ?? awakeable}.`;
      onDone(
        isFirst ? done : "This promise was already resolved or rejected. Its outcome cannot be changed.",
      );
    } catch (error) {
      if (!value.refuse(error)) throw error;
    }
  });

  if (!mayAct) return <p class="lead">You need the operator role to resolve or reject this promise.</p>;
  return (
    <form class="decision" onSubmit={submit} aria-label={`Promise: ${shownLine(promise ?? awakeable)}`}>
      {value.fields}
      <div class="actions">
        <button class="main" name="verb" value="resolve" disabled={isBusy}>
          Resolve
        </button>
        <input
          name="reason"
          aria-label="Rejection reason"
          placeholder="Rejection reason"
          autocomplete="off"
        />
        <button name="verb" value="reject" disabled={isBusy}>
          Reject
        </button>
      </div>
      <Problem text={problem} />
    </form>
  );
}

type Settling = {
  readonly resolve: (value: unknown) => Promise<boolean>;
  readonly reject: (reason: string) => Promise<boolean>;
};

/** Returns functions that settle the decision. Both return false if it was already settled. */
function settlingOf(
  admin: AdminClient,
  { promise, awakeable = "" }: DecisionFormProps["decision"],
  { service, key = "", scope }: DecisionFormProps["workflow"],
): Settling {
  if (promise === undefined) return admin.settleAwakeable(awakeable);
  const settling = admin.settlePromise(service, key, promise, scope === undefined ? {} : { scope });
  return {
    resolve: async (value) => (await settling.resolve(value)).first,
    reject: async (reason) => (await settling.reject(reason)).first,
  };
}
