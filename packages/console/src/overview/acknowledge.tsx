/** Acknowledges an open incident with an optional note, or removes the acknowledgement. */
import { acknowledgementText, REASON_LENGTH_MAX, withClockTimes, type Incident } from "@holdfast/protocol";
import { fieldOf, Name } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { useMay, useSession } from "../frame/session.ts";
import { Problem, useWork } from "../parts/use-work.tsx";

type Props = { readonly incident: Incident; readonly onChange: () => void };

export function Acknowledgement({ incident, onChange }: Props): JSX.Element | null {
  const { id, acknowledged, healedAt, requiresAcknowledgement = false } = incident;
  const { admin } = useSession();
  const isAllowed = useMay("operator");
  const { isBusy, problem, perform } = useWork();
  /**
   * The incident's call count when the form was opened. It is saved because the page keeps updating the count while the
   * operator is typing.
   */
  const [seenCalls, setSeenCalls] = useState<number>();
  if (acknowledged !== undefined) {
    const remove = async (): Promise<void> => {
      await admin.unacknowledgeIncident(id);
      onChange();
    };
    return (
      <div class="acknowledgement">
        <Name>{withClockTimes(acknowledgementText(acknowledged), Date.now())}</Name>{" "}
        {isAllowed && (healedAt === undefined || requiresAcknowledgement) && (
          <button disabled={isBusy} onClick={() => void perform(remove)}>
            {healedAt === undefined ? "Unacknowledge" : "Reopen"}
          </button>
        )}
        {problem !== undefined && <Problem text={problem} />}
      </div>
    );
  }
  if (!isAllowed || healedAt !== undefined) return null;
  const close = (): void => setSeenCalls(undefined);
  return (
    <div class="acknowledgement">
      {seenCalls === undefined ? (
        <button onClick={() => setSeenCalls(incident.calls)}>Acknowledge…</button>
      ) : (
        <AcknowledgeForm incident={{ ...incident, calls: seenCalls }} onChange={onChange} onClose={close} />
      )}
    </div>
  );
}

function AcknowledgeForm({
  incident,
  onChange,
  onClose,
}: Props & { readonly onClose: () => void }): JSX.Element {
  const { admin } = useSession();
  const { isBusy, problem, submitting } = useWork();
  const submit = submitting(async (event) => {
    await admin.acknowledgeIncident(incident.id, { note: fieldOf(event, "note"), calls: incident.calls });
    onClose();
    onChange();
  });
  return (
    <form class="panel" aria-label="Acknowledge the incident" onSubmit={submit}>
      <p>
        {incident.requiresAcknowledgement === true
          ? "This closes the incident. Holdfast does not repair anything."
          : "The incident stays open, and needs attention again if it gets worse."}
      </p>
      <label>
        Note <span>optional</span>
        <input name="note" maxLength={REASON_LENGTH_MAX} autocomplete="off" />
      </label>
      <div class="actions">
        <button class="main" disabled={isBusy}>
          Acknowledge
        </button>
        <button type="button" onClick={onClose}>
          Cancel
        </button>
      </div>
      <Problem text={problem} />
    </form>
  );
}
