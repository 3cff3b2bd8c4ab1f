/** Starts a scheduled command outside its timing, after a confirmation. */
import { ConfirmDialog, SafeText } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import type { ScheduledCommandView } from "../../../model/schedules/schedule-view.ts";
import { ActionStatusLine, isActionPending } from "../components/action-status.tsx";
import { RequireRole, useUiAction, type EnvironmentKey } from "../session/session.ts";

export type ScheduleProps = EnvironmentKey & { readonly schedule: ScheduledCommandView };

function useRunAction({ project, environment, schedule }: ScheduleProps): ReturnType<typeof useUiAction> {
  return useUiAction(`schedule ${project} ${environment} ${schedule.name}`);
}

export function RunNowButton(props: ScheduleProps): JSX.Element {
  const { project, environment, schedule } = props;
  const { name, command, running, pausedReason } = schedule;
  const { tracked, perform } = useRunAction(props);
  const [isOpen, setOpen] = useState(false);
  const isPossible = running === undefined && pausedReason === undefined && !isActionPending(tracked);
  const start = (): void => {
    // The key covers a browser or proxy that resends the request. `crypto.randomUUID` would need HTTPS.
    const key = crypto.getRandomValues(new Uint32Array(4)).join("-");
    perform("Starting the run", (api) => api.runScheduledCommand({ project, environment }, name, key));
  };
  return (
    <RequireRole needs="deploy">
      <button disabled={!isPossible} onClick={() => setOpen(true)}>
        Run now…
      </button>
      {isOpen && (
        <ConfirmDialog
          title={`Run ${name} in ${project} ${environment}?`}
          yes="Run now"
          isPossible={isPossible}
          onYes={start}
          onEnd={() => setOpen(false)}
        >
          <p>
            Runs{" "}
            <code>
              <SafeText>{command}</SafeText>
            </code>{" "}
            with the live version. If a scheduled run is due before this one ends, it is skipped.
          </p>
        </ConfirmDialog>
      )}
    </RequireRole>
  );
}

export function RunNowStatus(props: ScheduleProps): JSX.Element | null {
  const { tracked } = useRunAction(props);
  return tracked === undefined ? null : <ActionStatusLine tracked={tracked} />;
}
