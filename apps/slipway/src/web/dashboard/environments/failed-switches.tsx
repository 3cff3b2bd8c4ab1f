/** The notices for rollbacks and promotions that failed to start an earlier version since the last traffic switch. */
import { linkTo, UserText } from "@holdfast/ui";
import type { JSX } from "preact";

import type { EnvironmentView } from "../../../operations/views.ts";
import { Timestamp } from "../components/times.tsx";
import { useDeployment } from "../session/session.ts";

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
