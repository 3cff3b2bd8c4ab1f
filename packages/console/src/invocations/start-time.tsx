/** A form that reschedules an invocation that has not started. */
import type { InvocationDetail } from "@holdfast/client";
import { parseDuration, parseInstant, type Duration } from "@holdfast/protocol";
import { errorText, fieldOf, shownMoment } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { useMay, useSession } from "../frame/session.ts";

type StartTimeProps = { readonly detail: InvocationDetail; readonly onDone: () => void };

export function StartTime({ detail: { id }, onDone }: StartTimeProps): JSX.Element | null {
  const { admin } = useSession();
  const [said, setSaid] = useState("");
  const [problem, setProblem] = useState("");
  const mayAct = useMay("operator");

  const move = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    const text = fieldOf(event, "start");
    const at = parseInstant(text);
    setProblem("");
    if (at === undefined && parseDuration(text) === undefined) {
      setProblem(
        `"${text}" is not a valid time. Enter a delay such as 3d, or a date such as 2030-01-31T09:00:00Z.`,
      );
      return;
    }
    try {
      await admin.invocations.reschedule(
        id,
        at === undefined ? { delay: text as Duration } : { at: new Date(at) },
      );
      setSaid(
        at === undefined
          ? `Rescheduled to start in ${text}.`
          : `Rescheduled to start at ${shownMoment(at, Date.now())}.`,
      );
      onDone();
    } catch (error) {
      setProblem(errorText(error));
    }
  };
  if (!mayAct) return null;
  return (
    <form onSubmit={(event) => void move(event)} aria-label="Reschedule invocation">
      <div class="actions">
        <label>
          New start time{" "}
          <input name="start" placeholder="3d, or a date" required autocomplete="off" spellcheck={false} />
        </label>
        <button>Reschedule</button>
        <span role="status">{said}</span>
      </div>
      <p class="problem" role="alert">
        {problem}
      </p>
    </form>
  );
}
