/** A form that pauses a service, handler, key or scope. The reason is shown on every invocation that the pause blocks. */
import { HANDLER_RULE_PREFIX } from "@holdfast/protocol";
import { formValue, Form } from "@holdfast/ui";
import type { JSX } from "preact";

import { ErrorAlert, useAsyncAction } from "../components/use-async-action.tsx";
import { useSession, withAuditReason } from "../session/session.ts";
import { readLimitRulePatternField, LimitRuleTargetFields } from "./rule-target-fields.tsx";

type PauseFormProps = {
  /** The service, handler or key to pause. If absent, the form asks what to pause. */
  readonly service?: string;
  readonly onDone: (message: string) => void;
  readonly onCancel: () => void;
};

export function PauseServiceForm({ service, onDone, onCancel }: PauseFormProps): JSX.Element {
  const { admin } = useSession();
  const { isBusy, problem, submitting } = useAsyncAction();
  const submit = submitting(async (event) => {
    const pattern = service === undefined ? readLimitRulePatternField(event) : HANDLER_RULE_PREFIX + service;
    const [because, refuse] = [formValue(event, "because"), formValue(event, "refuse") !== ""];
    const rule = await withAuditReason(admin, because).limitRules.pause({ pattern, because, refuse });
    onDone(`${rule.handler ?? rule.pattern} is paused.`);
  });
  return (
    <Form class="panel" aria-label="Pause calls" onSubmit={submit}>
      <p>No new attempts start. Running handlers finish their current steps, and no work is lost.</p>
      {service === undefined && <LimitRuleTargetFields />}
      <label>
        Reason <span>shown on every waiting invocation</span>
        <input name="because" required maxLength={500} autocomplete="off" />
      </label>
      <label class="check">
        <input type="checkbox" name="refuse" value="yes" /> Reject new calls with 503 and the reason, instead
        of queuing them
      </label>
      <div class="actions">
        <button class="main" disabled={isBusy}>
          Pause
        </button>
        <button type="button" onClick={onCancel}>
          Cancel
        </button>
      </div>
      <ErrorAlert text={problem} />
    </Form>
  );
}
