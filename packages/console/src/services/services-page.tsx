/** Lists the callable services and the deployments that serve them. */

import type { AdminClient, DeploymentInfo, ServiceInfo } from "@holdfast/client";
import { OPEN_STATUSES, counted } from "@holdfast/protocol";
import {
  Badge,
  linkTo,
  Name,
  Section,
  shownCount,
  timeRangeOf,
  TimeRangePicker,
  type Place,
  type State,
} from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { Page, unanswered } from "../frame/page.tsx";
import { useSession } from "../frame/session.ts";
import { useAnswer } from "../frame/use-answer.ts";
import { useIncidents } from "../incidents/use-incidents.ts";
import { Moment } from "../parts/names.tsx";
import { DeploymentActions } from "./deployment-actions.tsx";
import { SinceNames, Unserved } from "./open-work.tsx";
import { RegisterForm } from "./register-form.tsx";
import { NoServices, ServiceTable } from "./service-table.tsx";

const EVERY_MS = 5_000;

type Served = { readonly services: readonly ServiceInfo[]; readonly deployments: readonly DeploymentInfo[] };

async function askForServed(admin: AdminClient): Promise<Served> {
  const [services, deployments] = await Promise.all([admin.services.list(), admin.deployments.list()]);
  return { services, deployments };
}

export function ServicesPage({ query }: { readonly query: Place["query"] }): JSX.Element {
  const { admin } = useSession();
  const answer = useAnswer(() => askForServed(admin), [], EVERY_MS);
  const { value, at = 0, askAgain } = answer;
  const { value: report } = useIncidents();
  const range = timeRangeOf(query, "1h");
  const [said, setSaid] = useState("");
  if (value === undefined)
    return unanswered(answer, { title: "Services", failed: "Could not load services" });
  const { services, deployments } = value;
  return (
    <Page
      title="Services"
      summary={summaryOf(value)}
      actions={services.length > 0 && <TimeRangePicker range={range} />}
      same={{
        cli: ["deployments", "list"],
        path: "/deployments",
        sql: "SELECT id, endpoint, created_at, services FROM sys_deployment ORDER BY created_at DESC",
      }}
    >
      {services.length === 0 ? (
        <NoServices />
      ) : (
        <ServiceTable services={services} incidents={report?.open} range={range} />
      )}
      <Unserved deployments={deployments.map(({ id }) => id).join()} />
      <Section title="Deployments" note="newest first">
        <RegisterForm onDone={askAgain} />
        <p role="status">{said}</p>
        <ul class="lines deployments">
          {deployments.map((deployment) => (
            <Deployment
              key={deployment.id}
              deployment={deployment}
              replaced={replacedIn(deployment, services)}
              now={at}
              onDone={(text) => {
                setSaid(text);
                askAgain();
              }}
            />
          ))}
        </ul>
      </Section>
      {deployments.length > 0 && <SinceNames />}
    </Page>
  );
}

function summaryOf({ services, deployments }: Served): string {
  const away = deployments.filter(
    ({ reachability, activeInvocations }) => reachability.status === "unreachable" && activeInvocations > 0,
  ).length;
  if (away > 0)
    return `${counted(away, "deployment")} with in-flight invocations ${away === 1 ? "is" : "are"} unreachable`;
  if (services.length === 0) return "No services are registered";
  return `${counted(services.length, "service")} on ${counted(deployments.length, "deployment")}`;
}

function replacedIn(deployment: DeploymentInfo, services: readonly ServiceInfo[]): readonly string[] {
  return deployment.services
    .map(({ name }) => name)
    .filter((name) => services.some((each) => each.name === name && each.deployment !== deployment.id));
}

const STATES: Readonly<Record<DeploymentInfo["status"], State & { readonly meaning: string }>> = {
  active: { word: "Active", mark: "run", meaning: "Receives new calls" },
  draining: { word: "Draining", mark: "wait", meaning: "Finishing in-flight invocations" },
  drained: { word: "Drained", mark: "stopped", meaning: "No longer needed" },
};
const UNREACHABLE: State = { word: "Unreachable", mark: "off" };

type DeploymentProps = {
  readonly deployment: DeploymentInfo;
  /** The services of this deployment whose new calls are routed to another deployment. */
  readonly replaced: readonly string[];
  readonly now: number;
  readonly onDone: (said: string) => void;
};

function Deployment({ deployment, replaced, now, onDone }: DeploymentProps): JSX.Element {
  const { id, url, services, sdk, runtime, createdAt, status, activeInvocations, reachability } = deployment;
  const isAway = reachability.status === "unreachable";
  return (
    <li>
      <Badge {...(isAway ? UNREACHABLE : STATES[status])} />
      <b>
        <Name>
          {services.map(({ name }) => name).join(", ") +
            (deployment.release === undefined ? "" : ` (${deployment.release})`)}
        </Name>
      </b>
      <span class="more">
        <Name>{url ?? "in-process"}</Name> · <code>{id}</code> · <Moment at={createdAt} now={now} /> ·{" "}
        <Name>{`${sdk}, ${runtime}`}</Name>
      </span>
      <span class="more">
        {STATES[status].meaning}
        {isAway && reachability.lastError !== undefined && (
          <b>, but is unreachable: {reachability.lastError}</b>
        )}
        {activeInvocations > 0 && (
          <>
            {", "}
            <a href={linkTo(["invocations"], { deployment: id, status: OPEN_STATUSES.join(",") })}>
              {shownCount(activeInvocations)} in flight
            </a>
          </>
        )}
      </span>
      {status === "draining" && <Drain id={id} open={activeInvocations} />}
      <DeploymentActions deployment={deployment} replaced={replaced} onDone={onDone} />
    </li>
  );
}

/** Shows the drain progress of an old deployment, based on the completed invocations that are still retained. */
function Drain({ id, open }: { readonly id: string; readonly open: number }): JSX.Element | null {
  const { admin } = useSession();
  const { value } = useAnswer(
    () => admin.invocations.count("status", { deployment: id, status: ["completed"] }),
    [id, open],
  );
  if (value === undefined) return null;
  const ended = value.total;
  return (
    <>
      <div class="whole" aria-hidden="true">
        {ended > 0 && <i class="f-call" style={{ flexGrow: ended }} />}
        <i class="f-run" style={{ flexGrow: open }} />
      </div>
      <p class="more">
        {shownCount(ended)} of {counted(ended + open, "invocation")} completed.
      </p>
    </>
  );
}
