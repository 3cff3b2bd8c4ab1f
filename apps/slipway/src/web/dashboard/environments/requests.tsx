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
import { endingOf } from "./actions.ts";

export function Requests({ environment }: { readonly environment: EnvironmentView }): JSX.Element {
  return (
    <>
      {environment.requests?.map((request) => (
        <Request key={`${request.deployment} ${request.acceptedAt}`} request={request} />
      ))}
    </>
  );
}

function Request({ request }: { readonly request: RequestView }): JSX.Element {
  const { deployment = "", actor, acceptedAt } = request;
  const { deed, perform } = useDeed(`cancel ${deployment} ${acceptedAt}`);
  return (
    <section class="notice run with-action" aria-label="Request in flight">
      <p>
        The <a href={linkTo(["deployments", deployment])}>{requestText(request)}</a> is in flight. Requested
        by <Name>{actor}</Name>, <At time={acceptedAt} />.
      </p>
      <ForRole needs="deploy">
        <button
          disabled={isBusy(deed)}
          onClick={() =>
            perform("Cancelling the request", (api) => api.cancel(deployment), endingOf(deployment))
          }
        >
          Cancel request
        </button>
      </ForRole>
      <Doing deed={deed} />
    </section>
  );
}
