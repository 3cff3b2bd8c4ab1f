/** A form that reschedules an invocation that has not started. */
import type { InvocationDetail } from "@holdfast/client";
import { parseDuration, parseInstant, type Duration } from "@holdfast/protocol";
import { fieldValue, Form, formatTime, TextInput, useConfirmation } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { ErrorMessage, useAsyncAction } from "../components/use-async-action.tsx";
import { useHasRole, useSession } from "../session/session.ts";

type RescheduleProps = { readonly detail: InvocationDetail; readonly onDone: () => void };

export function RescheduleForm({ detail: { id }, onDone }: RescheduleProps): JSX.Element | null {
  const { admin } = useSession();
  const [message, setMessage] = useState("");
  const { isBusy, problem, setProblem, perform } = useAsyncAction();
  const { ask, dialog } = useConfirmation();
  const mayAct = useHasRole("operator");

  const move = (event: SubmitEvent): void => {
    const text = fieldValue(event, "start");
    const at = parseInstant(text);
    setProblem(undefined);
    if (at === undefined && parseDuration(text) === undefined) {
      setProblem(
        `"${text}" is not a valid time. Enter a delay such as 3d, or a date such as 2030-01-31T09:00:00Z.`,
      );
      return;
    }
    const when = at === undefined ? `in ${text}` : `at ${formatTime(at, Date.now())}`;
    const send = (): void =>
      void perform(async () => {
        await admin.invocations.reschedule(
          id,
          at === undefined ? { delay: text as Duration } : { at: new Date(at) },
        );
        setMessage(`Rescheduled to start ${when}.`);
        onDone();
      });
    if (at === undefined ? parseDuration(text) !== 0 : at > Date.now()) return send();
    ask({
      title: "Start this invocation now?",
      text: "The new start time is not in the future, so the handler runs immediately.",
      yes: "Start now",
      onYes: send,
    });
  };
  if (!mayAct) return null;
  return (
    <>
      <Form onSubmit={move} aria-label="Reschedule invocation">
        <div class="actions">
          <label>
            New start time <TextInput name="start" placeholder="3d, or a date" required />
          </label>
          <button disabled={isBusy}>Reschedule</button>
          <span role="status">{message}</span>
        </div>
        <ErrorMessage text={problem} />
      </Form>
      {dialog}
    </>
  );
}
