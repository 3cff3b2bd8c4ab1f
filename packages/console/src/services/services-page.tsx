/** Lists the callable services and the deployments that serve them. */

import type { AdminClient, DeploymentInfo, ServiceInfo, SinceName } from "@holdfast/client";
import { OPEN_STATUSES, countNoun, formatSinceNameUsage, unservedHeadline } from "@holdfast/protocol";
import {
  Badge,
  hrefTo,
  SafeText,
  Section,
  formatCount,
  parseTimeRange,
  TimeRangePicker,
  type UiRoute,
  type BadgeState,
  Form,
} from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { IncompatibleGroupList } from "../components/incompatible-group-list.tsx";
import { TimestampLabel } from "../components/inline-labels.tsx";
import { ConsolePage, loadingPage } from "../components/page-layout.tsx";
import { ErrorAlert, useAsyncAction } from "../components/use-async-action.tsx";
import { useIncidents } from "../incidents/use-incidents.ts";
import { useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";
import { EndpointActionButtons } from "./deployment-actions.tsx";
import { RegisterDeploymentForm } from "./register-form.tsx";
import { RetiredServiceList } from "./retirement.tsx";
import { ServicesEmptyState, ServiceListPanel } from "./service-table.tsx";
import { unrepairedFailuresText } from "./unrepaired-failures.ts";

const EVERY_MS = 5_000;

type ServicesData = {
  readonly services: readonly ServiceInfo[];
  readonly deployments: readonly DeploymentInfo[];
};

async function fetchServices(admin: AdminClient): Promise<ServicesData> {
  const [services, deployments] = await Promise.all([admin.services.list(), admin.deployments.list()]);
  return { services, deployments };
}

export function ServicesPage({ query }: { readonly query: UiRoute["query"] }): JSX.Element {
  const { admin } = useSession();
  const response = useFetch(() => fetchServices(admin), [], EVERY_MS);
  const { value, at = 0, refetch } = response;
  const { value: report } = useIncidents();
  const range = parseTimeRange(query, "1h");
  const [message, setMessage] = useState("");
  if (value === undefined)
    return loadingPage(response, { title: "Services", failed: "Could not load services" });
  const { services, deployments } = value;
  return (
    <ConsolePage
      title="Services"
      summary={summarize(value)}
      actions={services.length > 0 && <TimeRangePicker range={range} />}
      commands={{
        cli: ["deployments", "list"],
        path: "/deployments",
        sql: "SELECT id, endpoint, created_at, services FROM sys_deployment ORDER BY created_at DESC",
      }}
    >
      {services.length === 0 ? (
        <ServicesEmptyState />
      ) : (
        <ServiceListPanel services={services} incidents={report?.open} range={range} />
      )}
      <RetiredServiceList onChange={refetch} />
      <UnservedInvocations deployments={deployments.map(({ id }) => id).join()} />
      <Section title="Deployments" note="newest first">
        <RegisterDeploymentForm onDone={refetch} />
        <p role="status">{message}</p>
        <ul class="lines deployments">
          {deployments.map((deployment) => (
            <Deployment
              key={deployment.id}
              deployment={deployment}
              replaced={replacedServices(deployment, services)}
              now={at}
              onDone={(text) => {
                setMessage(text);
                refetch();
              }}
            />
          ))}
        </ul>
      </Section>
      {deployments.length > 0 && <VersionMarkerList />}
    </ConsolePage>
  );
}

function summarize({ services, deployments }: ServicesData): string {
  const away = deployments.filter(
    ({ reachability, activeInvocations }) => reachability.status === "unreachable" && activeInvocations > 0,
  ).length;
  if (away > 0)
    return `${countNoun(away, "deployment")} with in-flight invocations ${away === 1 ? "is" : "are"} unreachable`;
  if (services.length === 0) return "No services are registered";
  return `${countNoun(services.length, "service")} on ${countNoun(deployments.length, "deployment")}`;
}

function replacedServices(deployment: DeploymentInfo, services: readonly ServiceInfo[]): readonly string[] {
  return deployment.services
    .map(({ name }) => name)
    .filter((name) => services.some((each) => each.name === name && each.deployment !== deployment.id));
}

const STATES: Readonly<Record<DeploymentInfo["status"], BadgeState & { readonly meaning: string }>> = {
  active: { word: "Active", mark: "run", meaning: "Receives new calls" },
  draining: { word: "Draining", mark: "wait", meaning: "Finishing accepted work" },
  drained: { word: "Drained", mark: "stopped", meaning: "No longer needed" },
};
const UNREACHABLE: BadgeState = { word: "Unreachable", mark: "off" };

type DeploymentProps = {
  readonly deployment: DeploymentInfo;
  /** The services of this deployment whose new calls are routed to another deployment. */
  readonly replaced: readonly string[];
  readonly now: number;
  readonly onDone: (message: string) => void;
};

function Deployment({ deployment, replaced, now, onDone }: DeploymentProps): JSX.Element {
  const { id, url, services, sdk, runtime, createdAt, status, activeInvocations, reachability } = deployment;
  const isUnreachable = reachability.status === "unreachable";
  const unrepaired = unrepairedFailuresText(deployment);
  return (
    <li>
      <Badge {...(isUnreachable ? UNREACHABLE : STATES[status])} />
      <b>
        <SafeText>
          {services.map(({ name }) => name).join(", ") +
            (deployment.release === undefined ? "" : ` (${deployment.release})`)}
        </SafeText>
      </b>
      <span class="more">
        <SafeText>{url ?? "in-process"}</SafeText> · <code>{id}</code> ·{" "}
        <TimestampLabel at={createdAt} now={now} /> · <SafeText>{`${sdk}, ${runtime}`}</SafeText>
      </span>
      <span class="more">
        {status === "drained" && unrepaired !== undefined ? "No work in flight" : STATES[status].meaning}
        {isUnreachable && reachability.lastError !== undefined && (
          <b>, but is unreachable: {reachability.lastError}</b>
        )}
        {activeInvocations > 0 && (
          <>
            {", "}
            <a href={hrefTo(["invocations"], { deployment: id, status: OPEN_STATUSES.join(",") })}>
              {formatCount(activeInvocations)} in flight
            </a>
          </>
        )}
        {unrepaired !== undefined && (
          <>
            {", "}
            <a href={hrefTo(["invocations"], { deployment: id, result: "failure" })}>{unrepaired}</a>
          </>
        )}
      </span>
      {status === "draining" && activeInvocations > 0 && <Drain id={id} open={activeInvocations} />}
      <EndpointActionButtons deployment={deployment} replaced={replaced} onDone={onDone} />
    </li>
  );
}

/** Shows the drain progress of an old deployment, based on the completed invocations that are still retained. */
function Drain({ id, open }: { readonly id: string; readonly open: number }): JSX.Element | null {
  const { admin } = useSession();
  const { value } = useFetch(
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
        {formatCount(ended)} of {countNoun(ended + open, "invocation")} completed.
      </p>
    </>
  );
}

const UNSERVED_EVERY_MS = 15_000;

/**
 * Lists the invocations that need a code version that no deployment serves. `deployments` contains all deployment ids as one
 * string. When it changes, the list is refetched immediately.
 */
function UnservedInvocations({ deployments }: { readonly deployments: string }): JSX.Element | null {
  const { admin } = useSession();
  const { value } = useFetch(() => admin.deployments.unserved(), [deployments], UNSERVED_EVERY_MS);
  if (value === undefined || value.total === 0) return null;
  return (
    <section aria-label="Unavailable code versions">
      <h2>{unservedHeadline(value.total)}</h2>
      <IncompatibleGroupList groups={value.groups} />
    </section>
  );
}

/**
 * Lists the `ctx.since` names. The list is fetched only when the user asks for it, because the server has to replay every
 * in-flight journal.
 */
function VersionMarkerList(): JSX.Element {
  const { admin } = useSession();
  const [names, setNames] = useState<readonly SinceName[]>();
  const { isBusy, problem, submitting } = useAsyncAction();
  return (
    <Form
      aria-label="Since guards"
      onSubmit={submitting(async () => setNames(await admin.deployments.since()))}
    >
      <h2>
        In-place handler changes <span>names of since guards</span>
      </h2>
      {names !== undefined && (
        <ul class="lines">
          {names.length === 0 && <li>No in-flight invocation has reached a since guard.</li>}
          {names.map((name) => (
            <Since key={name.name} since={name} />
          ))}
        </ul>
      )}
      <div class="actions">
        <button disabled={isBusy}>Check since guards</button>
        <span role="status">{isBusy && "Replaying in-flight invocations…"}</span>
      </div>
      <ErrorAlert text={problem} />
    </Form>
  );
}

function Since({ since }: { readonly since: SinceName }): JSX.Element {
  const [example] = since.examples;
  return (
    <li>
      <span>
        <SafeText>{since.name}</SafeText>: {formatSinceNameUsage(since)}
      </span>
      <span class="more">
        in <SafeText>{since.handlers.join(", ")}</SafeText>
        {example !== undefined && (
          <>
            , for example by <a href={hrefTo(["invocations", example])}>{example}</a>
          </>
        )}
      </span>
    </li>
  );
}
