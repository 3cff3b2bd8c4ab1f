/** The rollbacks, promotions and restarts in flight, each with a button that cancels it. */
import { linkTo, Name } from "@holdfast/ui";
import type { JSX } from "preact";

import type { RequestView } from "../../../operations/request-views.ts";
import type { EnvironmentView } from "../../../operations/views.ts";
import { requestText } from "../../../text/waiting.ts";
import { ForRole } from "../frame/role.tsx";
import { useDeed } from "../frame/session.ts";
import { Doing, isBusy } from "../parts/doing.tsx";
import { At } from "../parts/times.tsx";
import { requestCancellation } from "./actions.ts";
import { useGuard } from "./guard.tsx";

export function Requests({ environment }: { readonly environment: EnvironmentView }): JSX.Element {
  // The outcome is shown outside the notice, because the notice disappears when its request ends.
  const { deed, perform } = useDeed(`cancel in ${environment.id}`);
  const guarded = useGuard(environment);
  const cancel = (id: string): void => guarded.begin(requestCancellation(perform, id));
  return (
    <>
      {environment.requests?.map((request) => (
        <Request
          key={`${request.deployment} ${request.acceptedAt}`}
          request={request}
          isOff={isBusy(deed)}
          onCancel={cancel}
        />
      ))}
      {guarded.dialog}
      {deed !== undefined && <Doing deed={deed} />}
    </>
  );
}

type RequestProps = {
  readonly request: RequestView;
  readonly isOff: boolean;
  readonly onCancel: (deployment: string) => void;
};

function Request({ request, isOff, onCancel }: RequestProps): JSX.Element {
  const { deployment = "", actor, acceptedAt } = request;
  return (
    <section class="notice run with-action" aria-label="Request in flight">
      <p>
        The <a href={linkTo(["deployments", deployment])}>{requestText(request)}</a> is in flight. Requested
        by <Name>{actor}</Name>, <At time={acceptedAt} />.
      </p>
      <ForRole needs="deploy">
        <button disabled={isOff} onClick={() => onCancel(deployment)}>
          Cancel request
        </button>
      </ForRole>
    </section>
  );
}
