/** The rollbacks, promotions and restarts in flight, each with a button that cancels it. */
import { linkTo, UserText } from "@holdfast/ui";
import type { JSX } from "preact";

import type { RequestView } from "../../../operations/request-views.ts";
import type { EnvironmentView } from "../../../operations/views.ts";
import { requestText } from "../../../text/wait-reasons.ts";
import { cancelRequestAction } from "../actions/actions.ts";
import { useGuardedAction } from "../actions/guarded-dialog.tsx";
import { ActionStatus, isBusy } from "../components/action-status.tsx";
import { Timestamp } from "../components/times.tsx";
import { RequireRole } from "../session/role.tsx";
import { useAction } from "../session/session.ts";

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
          isDisabled={isBusy(tracked)}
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
