import {
  compatibilityHeadline,
  compatibilityCaveats,
  formerTriggerName,
  TRIGGER_KIND_LABELS,
  triggerWarnings,
  type TriggerChange,
} from "@holdfast/protocol";
import { SafeText, StatusIcon } from "@holdfast/ui";
import type { JSX } from "preact";

import { IncompatibleGroupList, ScheduleCompatibilityList } from "../components/incompatible-group-list.tsx";
import { ScheduleWarnings } from "../schedules/schedule-status.tsx";
import type { RegistrationPreview } from "./registration-preview.ts";

const WORDS = {
  added: "will be added",
  updated: "will be updated",
  unchanged: "has the same handlers",
  removed: "will be removed",
} as const;

const TRIGGER_CHANGES = {
  added: "will be added",
  removed: "will be removed",
  renamed: "will be renamed",
  changed: "will change",
  "left-behind": "will keep running the old code",
  doubled: "will be doubled",
  stopped: "will be stopped",
} as const;

export function RegistrationChangesView({ preview }: { readonly preview: RegistrationPreview }): JSX.Element {
  const { triggers, blockers, open } = preview;
  // The response repeats the warnings of triggers among those of services.
  const repeated = new Set(triggerWarnings(triggers));
  const changes = preview.changes.map((each) => ({
    ...each,
    warnings: each.warnings.filter((warning) => !repeated.has(warning)),
  }));
  return (
    <>
      <ul class="lines">
        {changes.map(({ service, change, handlersAdded, handlersRemoved, warnings }) => (
          <li key={service}>
            <SafeText>{service}</SafeText> {WORDS[change]}
            {warnings.length > 0 && (
              <span class="more">
                <b>{warnings.join("; ")}</b>
              </span>
            )}
            {change !== "added" && handlersAdded.length > 0 && (
              <span class="more">
                added handlers: <SafeText>{handlersAdded.join(", ")}</SafeText>
              </span>
            )}
            {handlersRemoved.length > 0 && (
              <span class="more">
                <b>
                  removed handlers: <SafeText>{handlersRemoved.join(", ")}</SafeText>
                </b>
              </span>
            )}
          </li>
        ))}
      </ul>
      {triggers.length > 0 && (
        <ul class="lines" aria-label="Triggers">
          {triggers.map((trigger) => (
            <Trigger
              key={[trigger.kind, trigger.name, trigger.service, trigger.handler].join()}
              trigger={trigger}
            />
          ))}
        </ul>
      )}
      <ScheduleWarnings warnings={changes.flatMap(({ scheduleWarnings = [] }) => scheduleWarnings)} />
      {open !== undefined && (
        <>
          <p>
            Compatibility check: <b>{compatibilityHeadline(open.check)}</b>
          </p>
          <IncompatibleGroupList groups={open.check.groups} />
          <ScheduleCompatibilityList findings={open.check.schedules.findings} />
          <p>
            <bdi>{[...compatibilityCaveats(open.check), ...open.sentences].join(" ")}</bdi>
          </p>
        </>
      )}
      {blockers.map((text) => (
        <p key={text} class="problem">
          <StatusIcon mark="fail" /> <bdi>{text}</bdi>
        </p>
      ))}
    </>
  );
}

function Trigger({ trigger }: { readonly trigger: TriggerChange }): JSX.Element {
  const { kind, name, service, handler, change, warning } = trigger;
  const former = formerTriggerName(trigger);
  return (
    <li>
      <span>
        The {TRIGGER_KIND_LABELS[kind]} <SafeText>{name}</SafeText> {TRIGGER_CHANGES[change]}
      </span>
      <span class="more">
        handler: <SafeText>{`${service}/${handler}`}</SafeText>
        {former !== undefined && (
          <>
            , former name: <SafeText>{former}</SafeText>
          </>
        )}
      </span>
      {warning !== undefined && (
        <span class="more">
          <StatusIcon mark="warn" /> <bdi>{warning}</bdi>
        </span>
      )}
    </li>
  );
}
