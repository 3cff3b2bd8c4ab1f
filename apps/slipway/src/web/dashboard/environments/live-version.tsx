/** The live version of an environment: its source, its addresses, and its instances and workers. */
import { EmptyState, errorText, Icon, linkTo, UserText, Section } from "@holdfast/ui";
import type { JSX } from "preact";

import type { EnvironmentView } from "../../../operations/views.ts";
import { HostLink } from "../components/hosts.tsx";
import { sourceCommit, DeploySourceLabel } from "../components/source-text.tsx";
import { Timestamp, RelativeTime } from "../components/times.tsx";
import { useDeployment } from "../session/session.ts";
import { RegionSummary } from "./region-summary.tsx";

export function LiveVersion({ environment }: { readonly environment: EnvironmentView }): JSX.Element {
  return environment.live === undefined ? (
    <NoLiveDeployment environment={environment} />
  ) : (
    <Live id={environment.live} environment={environment} />
  );
}

export function NoLiveDeployment({
  environment: { latest },
}: {
  readonly environment: EnvironmentView;
}): JSX.Element {
  return latest === undefined ? (
    <EmptyState icon="rocket" title="No version is live yet" command="slipway deploy">
      Run this command in the application's directory.
    </EmptyState>
  ) : (
    <EmptyState icon="rocket" title="No version is live yet">
      The first deployment that succeeds goes live.{" "}
      <a href={linkTo(["deployments", latest.id])}>View deployment #{latest.number}</a>
    </EmptyState>
  );
}

type LiveProps = { readonly id: string; readonly environment: EnvironmentView };

function Live({ id, environment }: LiveProps): JSX.Element {
  const { value: deployment, error } = useDeployment(id);
  const { hosts, liveSince } = environment;
  if (deployment === undefined) return <p class="problem">{error !== undefined && errorText(error)}</p>;
  const { number, source, actor, createdAt } = deployment;
  const author = sourceCommit(source)?.author;
  return (
    <div class="live-version">
      <Section title="Live version" actions={<a href={linkTo(["deployments", id])}>View deployment</a>}>
        <dl class="card">
          <dt>Deployment</dt>
          <dd>
            <a class="name" href={linkTo(["deployments", id])}>
              #{number}
            </a>
            {liveSince !== undefined && (
              <span class="soft">
                , live for <RelativeTime time={liveSince} />
              </span>
            )}
          </dd>
          <dt>Source</dt>
          <dd>
            <DeploySourceLabel source={source} />
          </dd>
          {author !== undefined && (
            <>
              <dt>Author</dt>
              <dd>
                <UserText>{author}</UserText>
              </dd>
            </>
          )}
          <dt>Deployed</dt>
          <dd>
            <Timestamp time={createdAt} /> by <UserText>{actor}</UserText>
          </dd>
          <dt>Domains</dt>
          <dd>
            {hosts.map((host) => (
              <span key={host} class="address">
                <HostLink host={host} /> <Icon name="external" />
              </span>
            ))}
          </dd>
        </dl>
      </Section>
      <RegionSummary deployment={deployment} />
    </div>
  );
}
