/** The notices for rollbacks, promotions and restarts that are in flight, or have failed since the last traffic switch. */

import { linkTo, UserText } from "@holdfast/ui";
import type { JSX } from "preact";

import type { RequestView } from "../../../operations/request-views.ts";
import type { EnvironmentView } from "../../../operations/views.ts";
import { requestText } from "../../../text/wait-reasons.ts";
import { cancelRequestAction } from "../actions/actions.ts";
import { useGuardedAction } from "../actions/guarded-dialog.tsx";
import { ActionStatus, isActionPending } from "../components/action-status.tsx";
import { Timestamp } from "../components/times.tsx";
import { RequireRole } from "../session/role.tsx";
import { useAction, useDeployment } from "../session/session.ts";

export function PendingSwitches({ environment }: { readonly environment: EnvironmentView }): JSX.Element {
  // The outcome is shown outside the notice, because the notice disappears when its request ends.
  const { tracked, perform } = useAction(`cancel in ${environment.id}`);
  const guarded = useGuardedAction(environment);
  const cancel = (id: string): void => guarded.begin(cancelRequestAction(perform, id));
  return (
    <>
      {environment.requests?.map((request) => (
        <Request
          key={`${request.deployment} ${request.acceptedAt}`}
          request={request}
          isDisabled={isActionPending(tracked)}
          onCancel={cancel}
        />
      ))}
      {guarded.dialog}
      {tracked !== undefined && <ActionStatus tracked={tracked} />}
    </>
  );
}

type RequestProps = {
  readonly request: RequestView;
  readonly isDisabled: boolean;
  readonly onCancel: (deployment: string) => void;
};

function Request({ request, isDisabled, onCancel }: RequestProps): JSX.Element {
  const { deployment = "", actor, acceptedAt } = request;
  return (
    <section class="notice run with-action" aria-label="Request in flight">
      <p>
        The <a href={linkTo(["deployments", deployment])}>{requestText(request)}</a> is in flight. Requested
        by <UserText>{actor}</UserText>, <Timestamp time={acceptedAt} />.
      </p>
      <RequireRole needs="deploy">
        <button disabled={isDisabled} onClick={() => onCancel(deployment)}>
          Cancel request
        </button>
      </RequireRole>
    </section>
  );
}

export function FailedSwitches({ environment }: { readonly environment: EnvironmentView }): JSX.Element {
  return (
    <>
      {environment.failedSwitches?.map((id) => (
        <FailedSwitch key={id} id={id} since={environment.liveSince ?? 0} />
      ))}
    </>
  );
}

function FailedSwitch({ id, since }: { readonly id: string; readonly since: number }): JSX.Element | null {
  const { value: deployment } = useDeployment(id);
  const at = deployment?.steps.findLast(({ status }) => status === "failed")?.endedAt;
  if (deployment?.failure === undefined || at === undefined || at <= since) return null;
  const { number, failure } = deployment;
  return (
    <section class="notice stop" aria-label={`Failed switch to #${number}`}>
      <p>
        The switch to <a href={linkTo(["deployments", id])}>#{number}</a> failed, <Timestamp time={at} />:{" "}
        <UserText>{failure.message}</UserText>
      </p>
    </section>
  );
}
