/** Chooses the deployment for a restart, a resume or a move. */
import type { DeploymentInfo, InvocationAction } from "@holdfast/client";
import { escapeLine } from "@holdfast/protocol";
import { errorText } from "@holdfast/ui";
import type { JSX } from "preact";

import { useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";
import { ErrorAlert } from "./use-async-action.tsx";

/** The options that precede the registered deployments. The empty value leaves the choice to the server. */
const GENERAL_OPTIONS: Readonly<Partial<Record<InvocationAction, Readonly<Record<string, string>>>>> = {
  restart: { "": "Automatic", latest: "Latest deployment", keep: "Original deployment" },
  resume: { "": "Current deployment", latest: "Latest deployment" },
  move: { "": "Latest deployment" },
};

type DeploymentFieldProps = {
  readonly action: InvocationAction;
  /** If set, only the deployments that serve this service are offered. */
  readonly service: string | undefined;
  readonly value: string | undefined;
  readonly onChange: (deployment: string | undefined) => void;
};

/** Renders nothing for an action that takes no deployment. */
export function DeploymentField(props: DeploymentFieldProps): JSX.Element | null {
  return GENERAL_OPTIONS[props.action] === undefined ? null : <DeploymentSelect {...props} />;
}

function DeploymentSelect({ action, service, value = "", onChange }: DeploymentFieldProps): JSX.Element {
  const { admin } = useSession();
  const { value: deployments = [], error } = useFetch(() => admin.deployments.list(), []);
  const options = [
    ...Object.entries(GENERAL_OPTIONS[action] ?? {}),
    ...deployments
      .filter(({ services }) => service === undefined || services.some(({ name }) => name === service))
      .map((deployment) => [deployment.id, describeDeployment(deployment)] as const),
  ];
  return (
    <>
      <label class="deployment-field">
        Deployment
        <select value={value} onChange={({ currentTarget }) => onChange(currentTarget.value || undefined)}>
          {options.map(([option, label]) => (
            <option key={option} value={option}>
              {label}
            </option>
          ))}
        </select>
      </label>
      {error !== undefined && <ErrorAlert text={`Could not list the deployments: ${errorText(error)}`} />}
    </>
  );
}

function describeDeployment({ id, release, url = "In process", reachability }: DeploymentInfo): string {
  const status = reachability.status === "unreachable" ? "unreachable" : undefined;
  return escapeLine([release, url, id, status].filter((part) => part !== undefined).join(" · "));
}

/** Returns the request with this deployment. Without one, the server chooses. */
export function withDeployment<Request extends object>(
  request: Request,
  deployment: string | undefined,
): Request {
  return deployment === undefined ? request : { ...request, deployment };
}
