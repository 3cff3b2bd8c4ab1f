/** Acknowledges an open incident with an optional note, or removes the acknowledgement. */
import { acknowledgementText, AUDIT_REASON_LENGTH_MAX, type Incident } from "@holdfast/protocol";
import { Icon, ConfirmDialog } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { ErrorMessage, useAsyncAction } from "../components/use-async-action.tsx";
import { useHasRole, useSession } from "../session/session.ts";
import { LocalTimeText } from "./incident-labels.tsx";

type Acknowledgement = {
  /** The button for the head of the page, and its dialog. */
  readonly button: JSX.Element | undefined;
  /** The current acknowledgement, and the error of the last request. */
  readonly notice: JSX.Element | undefined;
};

export function useAcknowledgement(incident: Incident | undefined, onChange: () => void): Acknowledgement {
  const { admin } = useSession();
  const isAllowed = useHasRole("operator");
  const { isBusy, problem, perform } = useAsyncAction();
  /** The incident's call count when the dialog was opened. The page keeps updating the count while the operator types. */
  const [seenCalls, setSeenCalls] = useState<number>();
  const [note, setNote] = useState("");
  if (incident === undefined) return { button: undefined, notice: undefined };
  const { id, acknowledged, healedAt, requiresAcknowledgement = false } = incident;
  const send = (request: Promise<unknown>): void => void perform(() => request.then(onChange));
  const notice = (
    <>
      <ErrorMessage text={problem} />
      {acknowledged !== undefined && (
        <p class="notice">
          <Icon name="approval" /> <LocalTimeText>{acknowledgementText(acknowledged)}</LocalTimeText>
        </p>
      )}
    </>
  );
  if (!isAllowed || (healedAt !== undefined && (acknowledged === undefined || !requiresAcknowledgement)))
    return { button: undefined, notice };
  const button = (
    <>
      <button
        disabled={isBusy}
        onClick={() =>
          acknowledged === undefined ? setSeenCalls(incident.calls) : send(admin.unacknowledgeIncident(id))
        }
      >
        {acknowledged === undefined ? "Acknowledge…" : healedAt === undefined ? "Unacknowledge" : "Reopen"}
      </button>
      {seenCalls !== undefined && (
        <ConfirmDialog
          title="Acknowledge this incident?"
          yes="Acknowledge"
          onYes={() => send(admin.acknowledgeIncident(id, { note: note.trim(), calls: seenCalls }))}
          onEnd={() => setSeenCalls(undefined)}
        >
          <p>
            {requiresAcknowledgement
              ? "This closes the incident. Holdfast does not repair anything."
              : "The incident stays open, and needs attention again if it gets worse."}
          </p>
          <label class="why-field">
            Note <span>optional</span>
            <input
              value={note}
              maxLength={AUDIT_REASON_LENGTH_MAX}
              autocomplete="off"
              onInput={({ currentTarget }) => setNote(currentTarget.value)}
            />
          </label>
        </ConfirmDialog>
      )}
    </>
  );
  return { button, notice };
}
