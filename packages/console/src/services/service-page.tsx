/** The service details page. Shows each handler with its effective options and a form to call it. */
import {
  counted,
  formatDuration,
  shownDurations,
  shownLine,
  type HandlerInfo,
  type ServiceInfo,
} from "@holdfast/protocol";
import { linkTo, Name } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { Page, unanswered } from "../frame/page.tsx";
import { useSession } from "../frame/session.ts";
import { useAnswer } from "../frame/use-answer.ts";
import { ServiceHistory } from "../history/history-plots.tsx";
import { Facts, type Fact } from "../parts/facts.tsx";
import { CallForm } from "./call-form.tsx";
import { ReleaseList } from "./release-list.tsx";
import { PauseButton, RollBackButton } from "./ways-out.tsx";

const EVERY_MS = 5_000;

export function ServicePage({ name }: { readonly name: string }): JSX.Element {
  const { admin } = useSession();
  const answer = useAnswer(() => admin.services.get(name), [name], EVERY_MS);
  const { value } = answer;
  if (value === undefined)
    return unanswered(answer, { title: name, heading: "Service", failed: "Could not load the service" });
  const { kind, handlers, documentation, deployment, revision } = value;
  return (
    <Page
      title={name}
      heading={
        <>
          Service <Name>{name}</Name>
        </>
      }
      same={{
        cli: ["services", "describe", name],
        path: `/services/${encodeURIComponent(name)}`,
        sql: `SELECT * FROM sys_service WHERE name = '${name}'`,
      }}
    >
      <p class="crumb">
        <span>
          {kind}, revision {revision} on <code>{deployment}</code>
        </span>
        <a href={linkTo(["invocations"], { service: name })}>View invocations</a>
        {kind !== "service" && <a href={linkTo(["objects"], { service: name })}>View keys</a>}
      </p>
      {documentation !== undefined && <p class="lead">{shownLine(documentation)}</p>}
      <div class="actions">
        <PauseButton handler={name}>Pause service…</PauseButton>
        {value.deployments.length > 1 && <RollBackButton service={name}>Roll back…</RollBackButton>}
      </div>
      <ServiceHistory service={name} />
      <ReleaseList service={name} />
      <h2>
        Handlers <span>{handlers.length}</span>
      </h2>
      <ul class="lines handlers">
        {handlers.map((handler) => (
          <Handler key={handler.name} service={value} handler={handler} />
        ))}
      </ul>
    </Page>
  );
}

type HandlerProps = { readonly service: ServiceInfo; readonly handler: HandlerInfo };

const KINDS: Readonly<Record<HandlerInfo["kind"], string>> = {
  plain: "",
  exclusive: "exclusive (one at a time per key)",
  shared: "shared (runs concurrently)",
  run: "runs once per key",
};

function Handler({ service, handler }: HandlerProps): JSX.Element {
  const [isOpen, setIsOpen] = useState(service.handlers.length === 1);
  const { name, kind, documentation } = handler;
  const notes = [KINDS[kind], handler.public ? "" : "private", documentation ?? ""]
    .filter(Boolean)
    .join(", ");
  return (
    <li>
      <details open={isOpen} onToggle={({ currentTarget: { open } }) => setIsOpen(open)}>
        <summary>
          <Name>{name}</Name>
          {notes !== "" && <span>{shownLine(notes)}</span>}
        </summary>
        {isOpen && (
          <div class="inside">
            <Facts facts={optionsOf(handler)} />
            {service.handlers.length > 1 && (
              <div class="actions">
                <PauseButton handler={`${service.name}/${name}`}>Pause handler…</PauseButton>
              </div>
            )}
            <CallForm service={service} handler={handler} />
          </div>
        )}
      </details>
    </li>
  );
}

function optionsOf(handler: HandlerInfo): readonly Fact[] {
  const { initialIntervalMs, factor, maxIntervalMs, maxAttempts, onMaxAttempts } = handler.retryPolicy;
  const growth = factor === 1 ? "" : `, ×${factor} up to ${formatDuration(maxIntervalMs)}`;
  return [
    ["Retry interval", `${formatDuration(initialIntervalMs)}${growth}`],
    [
      "Retry limit",
      Number.isFinite(maxAttempts)
        ? `${onMaxAttempts} after ${counted(maxAttempts, "attempt")}`
        : "unlimited",
    ],
    ...[...shownDurations(handler).values()].map(({ label, text }): Fact => [label, text]),
  ];
}
