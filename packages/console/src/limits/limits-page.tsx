/** Lists the concurrency and rate limit rules, with the number of running and waiting invocations under each. */
import type { LimitRuleUse } from "@holdfast/client";
import { countNoun, countsRunningInvocations, formatLimitRule } from "@holdfast/protocol";
import { EmptyState, Form, hrefTo, formatCount, StatusIcon } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { waitReasonBadge } from "../components/invocation-badges.ts";
import { ConsolePage, loadingPage } from "../components/page-layout.tsx";
import { ErrorAlert, useAsyncAction } from "../components/use-async-action.tsx";
import { useHasMinRole, useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";
import { PauseServiceForm } from "./pause-form.tsx";
import { LimitRuleForm } from "./rule-form.tsx";

const EVERY_MS = 5_000;
/** Sentinel values of `edited` for a new rule and a new pause. Neither is a valid pattern. */
const NEW_RULE = "";
const NEW_PAUSE = " ";

export function LimitsPage(): JSX.Element {
  const { admin } = useSession();
  const response = useFetch(() => admin.limitRules.list(), [], EVERY_MS);
  const { value, refetch } = response;
  /** The pattern of the rule that is being edited. */
  const [edited, setEdited] = useState<string>();
  const [message, setMessage] = useState("");
  const mayAct = useHasMinRole("operator");
  if (value === undefined) return loadingPage(response, { title: "Limits", failed: "Could not load limits" });
  const done = (text: string): void => {
    setEdited(undefined);
    setMessage(text);
    refetch();
  };
  return (
    <ConsolePage
      title="Limits"
      summary={summarize(value)}
      actions={
        mayAct && (
          <>
            <button onClick={() => setEdited(NEW_PAUSE)}>Pause calls…</button>
            <button class="main" onClick={() => setEdited(NEW_RULE)}>
              Add a rule…
            </button>
          </>
        )
      }
      commands={{
        cli: ["rules", "list"],
        path: "/limits/rules",
        sql: "SELECT pattern, limits, description, disabled FROM sys_rules",
      }}
    >
      {edited === NEW_RULE && <LimitRuleForm onDone={done} onCancel={() => setEdited(undefined)} />}
      {edited === NEW_PAUSE && <PauseServiceForm onDone={done} onCancel={() => setEdited(undefined)} />}
      <p class="lead" role="status">
        {message}
      </p>
      {value.length === 0 && edited === undefined && (
        <EmptyState icon="gauge" title="Calls run without a limit">
          Add a rule to limit the concurrency or the rate of a service, a handler or a tenant.
        </EmptyState>
      )}
      <ul class="lines rules">
        {value.map((rule) => (
          <li key={rule.pattern}>
            {edited === rule.pattern ? (
              <LimitRuleForm rule={rule} onDone={done} onCancel={() => setEdited(undefined)} />
            ) : (
              <Rule rule={rule} onEdit={mayAct ? () => setEdited(rule.pattern) : undefined} onDone={done} />
            )}
          </li>
        ))}
      </ul>
      <Intro isWaiting={value.some(({ waiting }) => waiting > 0)} />
    </ConsolePage>
  );
}

function summarize(rules: readonly LimitRuleUse[]): string {
  if (rules.length === 0) return "No limit rules";
  // Use the maximum instead of the sum, because an invocation counts under the rules of its scope and of each part of its
  // limit key.
  const most = Math.max(...rules.map(({ waiting }) => waiting));
  if (most === 0) return "No invocations are waiting for a limit";
  const [fullest] = rules.filter(({ waiting }) => waiting === most);
  return `${countNoun(most, "invocation is", "invocations are")} waiting under rule ${fullest?.handler ?? fullest?.pattern}`;
}

function Intro({ isWaiting }: { readonly isWaiting: boolean }): JSX.Element {
  return (
    <p class="lead">
      A scope rule limits each matching scope, such as a tenant. A handler rule limits all callers of a
      handler together, and serves their scopes round-robin.{" "}
      {isWaiting && <a href={hrefTo(["invocations"], { status: "ready" })}>View waiting invocations</a>}
    </p>
  );
}

type RuleProps = {
  readonly rule: LimitRuleUse;
  readonly onEdit: (() => void) | undefined;
  readonly onDone: (message: string) => void;
};

function Rule({ rule, onEdit, onDone }: RuleProps): JSX.Element {
  const { admin } = useSession();
  const { isBusy, problem, submitting } = useAsyncAction();
  const { pattern, handler, description, disabled, running, waiting, lanes, afterPause } = rule;
  const name = handler ?? pattern;
  const isPause = rule.concurrency === 0 && !disabled;
  const resume = submitting(async () => {
    await admin.limitRules.resume(pattern);
    onDone(`Resumed ${name}.`);
  });
  return (
    <>
      <div class="rule">
        <span>
          {handler === undefined ? "scope" : "handler"}{" "}
          <code>
            <bdi>{name}</bdi>
          </code>
        </span>
        <span>
          {rule.concurrency !== 0 && "Limit: "}
          {formatLimitRule(
            afterPause === undefined ? rule : { concurrency: 0, refuse: rule.refuse === true },
          )}
          {afterPause && `; when resumed: ${formatLimitRule(afterPause)}`}
        </span>
        <span>
          {disabled ? (
            "disabled"
          ) : (
            <>
              {waiting > 0 && <StatusIcon {...waitReasonBadge("limit")} />} Now:{" "}
              {countsRunningInvocations(rule) && `${formatCount(running)} running, `}
              {rule.inFlightCount !== undefined && `${formatCount(rule.inFlightCount)} in flight, `}
              {formatCount(waiting)} waiting
              {lanes > 1 && `, across ${formatCount(lanes)} scopes or keys`}
            </>
          )}
        </span>
        {onEdit !== undefined && (
          <Form onSubmit={resume}>
            {isPause && (
              <button class="main" disabled={isBusy} aria-label={`Resume ${name}`}>
                Resume
              </button>
            )}
            <button type="button" onClick={onEdit} aria-label={`Edit rule ${name}`}>
              Edit…
            </button>
          </Form>
        )}
      </div>
      {description !== undefined && (
        <span class="more">
          <bdi>{description}</bdi>
        </span>
      )}
      {rule.warning !== undefined && (
        <span class="more">
          <strong>Warning:</strong> <bdi>{rule.warning}</bdi>
        </span>
      )}
      <ErrorAlert text={problem} />
    </>
  );
}
