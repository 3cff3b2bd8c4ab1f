/** The suggested actions of an incident. Each action has a button, its risks, and the equivalent command. */
import type { Incident, IncidentAction } from "@holdfast/protocol";
import { CopyableCommand, Icon, SafeText, Section } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { BULK_CANCEL, BULK_RESUME, BULK_MOVE, BULK_RETRY } from "../components/bulk-actions.ts";
import { useBulkAction, type BulkActionState } from "../jobs/use-bulk-action.tsx";
import { PauseServiceButton, RepairButton, RollbackButton } from "../remediation/remediation-buttons.tsx";

const OFFERS = { retry: BULK_RETRY, resume: BULK_RESUME, move: BULK_MOVE, cancel: BULK_CANCEL };

type IncidentActionsProps = { readonly incident: Incident; readonly onChange: () => void };

export function IncidentActions({ incident, onChange }: IncidentActionsProps): JSX.Element {
  const { actions } = incident;
  // The progress of a bulk action stays visible after the action has resolved the incident.
  const bulk = useBulkAction(onChange);
  return (
    <>
      {actions.length > 0 && (
        <Section title="Suggested actions" note="most likely fix first">
          <ul class="lines incident-actions">
            {actions.map((action) => (
              <Action key={action.label} action={action} bulk={bulk} onChange={onChange} />
            ))}
          </ul>
        </Section>
      )}
      {bulk.view}
    </>
  );
}

type ActionProps = {
  readonly action: IncidentAction;
  readonly bulk: BulkActionState;
  readonly onChange: () => void;
};

function Action(props: ActionProps): JSX.Element {
  const { action } = props;
  const [showsCommand, setShowsCommand] = useState(false);
  return (
    <li>
      <ActionButton {...props} />
      <button
        class="plain"
        aria-label={`CLI command: ${action.label}`}
        aria-expanded={showsCommand}
        onClick={() => setShowsCommand(!showsCommand)}
      >
        <Icon name="terminal" /> CLI
      </button>
      {action.caution !== undefined && (
        <span class="more">
          <SafeText>{action.caution}</SafeText>
        </span>
      )}
      {showsCommand && <CopyableCommand command={action.dryRunCommand ?? action.command} />}
    </li>
  );
}

function ActionButton({ action, bulk, onChange }: ActionProps): JSX.Element {
  if (action.kind === "repair")
    return bulk.isAllowed ? (
      <RepairButton selection={action.selection} onDone={onChange}>
        {action.label}…
      </RepairButton>
    ) : (
      <span>{action.label}</span>
    );
  if (action.kind === "roll-back" && bulk.isAllowed)
    return (
      <RollbackButton service={action.service} to={action.to}>
        {action.label}…
      </RollbackButton>
    );
  if (action.kind === "pause" && bulk.isAllowed)
    return (
      <PauseServiceButton handler={[action.service, action.handler].filter(Boolean).join("/")}>
        {action.label}…
      </PauseServiceButton>
    );
  if ("page" in action)
    return (
      <a class="button" href={`#${action.page}`}>
        {action.label}
      </a>
    );
  if (!bulk.isAllowed) return <span>{action.label}</span>;
  return (
    <button disabled={bulk.isBusy} onClick={() => bulk.begin(OFFERS[action.kind], action.filter, true)}>
      {action.label}…
    </button>
  );
}
