/** Lets an operator record what a step, call or send of a completed invocation really did. */
import type { JournalEntryInfo } from "@holdfast/client";
import { MANUAL_STEP_OUTCOMES, formatStepOutcome, type ManualStepOutcome } from "@holdfast/protocol";
import { errorText, SafeText, ConfirmDialog } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { useSession, withAuditReason } from "../session/session.ts";
import { parseJsonField } from "./actions.tsx";
import { journalTypeLabel } from "./journal-rows.ts";

type RecordOutcomeProps = {
  readonly id: string;
  readonly step: JournalEntryInfo;
  readonly onDone: () => void;
};

export function StepOutcomeForm({ id, step, onDone }: RecordOutcomeProps): JSX.Element | null {
  const { type, commandIndex = 0 } = step;
  const { admin } = useSession();
  const choices: readonly ManualStepOutcome[] = type === "Run" ? MANUAL_STEP_OUTCOMES : ["undone"];
  const [isOpen, setIsOpen] = useState(false);
  const [outcome, setOutcome] = useState<ManualStepOutcome>();
  const [text, setText] = useState("");
  const [message, setMessage] = useState("");
  if (step.outcome === undefined && type !== "Call" && type !== "OneWayCall") return null;

  const record = async (reason = ""): Promise<void> => {
    try {
      const value = outcome === "done" && text !== "" && { value: parseJsonField(text) };
      const request = { step: commandIndex, ...(outcome && { outcome }), ...value };
      await withAuditReason(admin, reason).invocations.act(id, "record-outcome", request);
      setMessage("Outcome recorded.");
      onDone();
    } catch (error) {
      setMessage(errorText(error));
    }
  };
  return (
    <div class="actions">
      <button onClick={() => setIsOpen(true)}>Record outcome…</button>
      <span role="status">{message}</span>
      {isOpen && (
        <ConfirmDialog
          title="What really happened?"
          subject={
            <p class="subject">
              {journalTypeLabel(type)} <SafeText>{step.name || `#${commandIndex}`}</SafeText>{" "}
              <code>{id}</code>
            </p>
          }
          yes="Record outcome"
          takesReason
          isPossible={outcome !== undefined}
          onYes={(reason) => void record(reason)}
          onEnd={() => setIsOpen(false)}
        >
          <p>A restart keeps a step that is done, and runs any other step again.</p>
          <div class="value-form">
            <fieldset class="choices">
              <legend>Outcome</legend>
              {choices.map((each) => (
                <label key={each}>
                  <input
                    type="radio"
                    name="outcome"
                    checked={each === outcome}
                    onChange={() => setOutcome(each)}
                  />
                  {formatStepOutcome({ outcome: each })}
                </label>
              ))}
            </fieldset>
          </div>
          {outcome === "done" && (
            <label class="why-field">
              Result (JSON, optional)
              <input value={text} onInput={({ currentTarget }) => setText(currentTarget.value)} />
            </label>
          )}
        </ConfirmDialog>
      )}
    </div>
  );
}
