/** Lists the callable services and the deployments that serve them. */

import type { AdminClient, DeploymentInfo, ServiceInfo } from "@holdfast/client";
import { OPEN_STATUSES, counted } from "@holdfast/protocol";
import { linkTo, Name, shownCount, StateMark, type State } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { Page, unanswered } from "../frame/page.tsx";
import { useSession } from "../frame/session.ts";
import { useAnswer } from "../frame/use-answer.ts";
import { DONE, waitState } from "../parts/invocation-state.ts";
import { Moment } from "../parts/names.tsx";
import { DeploymentActions } from "./deployment-actions.tsx";
import { SinceNames, Unserved } from "./open-work.tsx";
import { RegisterForm } from "./register-form.tsx";

const EVERY_MS = 5_000;

type Served = { readonly services: readonly ServiceInfo[]; readonly deployments: readonly DeploymentInfo[] };

async function askForServed(admin: AdminClient): Promise<Served> {
  const [services, deployments] = await Promise.all([admin.services.list(), admin.deployments.list()]);
  return { services, deployments };
}

export function ServicesPage(): JSX.Element {
  const { admin } = useSession();
  const answer = useAnswer(() => askForServed(admin), [], EVERY_MS);
  const { value, at = 0, askAgain } = answer;
  const [said, setSaid] = useState("");
  if (value === undefined)
    return unanswered(answer, { title: "Services", failed: "Could not load services" });
  const { services, deployments } = value;
  return (
    <Page
      title="Services"
      heading={headingOf(value)}
      same={{
        cli: ["deployments", "list"],
        path: "/deployments",
        sql: "SELECT id, endpoint, created_at, services FROM sys_deployment ORDER BY created_at DESC",
      }}
    >
      <RegisterForm onDone={askAgain} />
      <Unserved deployments={deployments.map(({ id }) => id).join()} />
      {services.length === 0 && deployments.length === 0 ? (
        <p class="empty">To add services, register a deployment: the address that serves your handlers.</p>
      ) : (
        <>
          <h2>Services</h2>
          <ul class="lines">
            {services.map((service) => (
              <Service key={service.name} service={service} />
            ))}
          </ul>
          <h2>
            Deployments <span>newest first</span>
          </h2>
          <p role="status">{said}</p>
          <ul class="lines deployments">
            {deployments.map((deployment) => (
              <Deployment
                key={deployment.id}
                deployment={deployment}
                replaced={deployment.services
                  .map(({ name }) => name)
                  .filter((name) =>
                    services.some((each) => each.name === name && each.deployment !== deployment.id),
                  )}
                now={at}
                onDone={(text) => {
                  setSaid(text);
                  askAgain();
                }}
              />
            ))}
          </ul>
          <SinceNames />
        </>
      )}
    </Page>
  );
}

function headingOf({ services, deployments }: Served): string {
  const away = deployments.filter(
    ({ reachability, activeInvocations }) => reachability.status === "unreachable" && activeInvocations > 0,
  ).length;
  if (away > 0)
    return `${counted(away, "deployment")} with in-flight invocations ${away === 1 ? "is" : "are"} unreachable`;
  if (services.length === 0) return "No services are registered";
  return counted(services.length, "service");
}

function Service({
  service: { name, kind, handlers, public: isPublic },
}: {
  readonly service: ServiceInfo;
}): JSX.Element {
  return (
    <li>
      <a href={linkTo(["services", name])}>
        <Name>{name}</Name>
      </a>
      <span class="more">
        {kind}
        {!isPublic && ", private"}: {handlers.map((handler) => handler.name).join(", ")}
      </span>
    </li>
  );
}

const STATES: Readonly<Record<DeploymentInfo["status"], string>> = {
  active: "active (receives new calls)",
  draining: "draining (finishing in-flight invocations)",
  drained: "drained (no longer needed)",
};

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
  const state: State = isAway ? waitState("no-process") : DONE;
  return (
    <li>
      <span>
        <StateMark {...state} /> <code>{id}</code> {url === undefined ? "in-process" : <Name>{url}</Name>}
      </span>
      <span class="more">
        {STATES[status]}
        {isAway && (
          <b>, unreachable{reachability.lastError !== undefined && `: ${reachability.lastError}`}</b>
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
      <span class="more">
        <Moment at={createdAt} now={now} />, {services.map(({ name }) => name).join(", ")}, {sdk}, {runtime}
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
        <i class="f-code" style={{ flexGrow: open }} />
      </div>
      <p class="more">
        {shownCount(ended)} of {counted(ended + open, "invocation")} completed.
      </p>
    </>
  );
}
