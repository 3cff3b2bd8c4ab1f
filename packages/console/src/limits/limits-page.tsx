/** How many invocations of each scope may run at once: the rules, with how many run and wait under each. */
import type { LimitRuleUse } from "@holdfast/client";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { Page, unanswered } from "../frame/page.tsx";
import { linkTo } from "../frame/place.ts";
import { useMay, useSession } from "../frame/session.ts";
import { useAnswer } from "../frame/use-answer.ts";
import { shownCount } from "../parts/names.tsx";
import { StateMark, waitState } from "../parts/state-mark.tsx";
import { RuleForm } from "./rule-form.tsx";

const EVERY_MS = 5_000;

export function LimitsPage(): JSX.Element {
  const { admin } = useSession();
  const answer = useAnswer(() => admin.limitRules.list(), [], EVERY_MS);
  const { value, askAgain } = answer;
  /** Pattern of the rule that is being changed; "" for one that does not exist. */
  const [edited, setEdited] = useState<string>();
  const [said, setSaid] = useState("");
  const mayAct = useMay("operator");
  if (value === undefined)
    return unanswered(answer, { title: "Limits", failed: "The limits could not be read" });
  const done = (text: string): void => {
    setEdited(undefined);
    setSaid(text);
    askAgain();
  };
  return (
    <Page
      title="Limits"
      heading={headingOf(value)}
      same={{
        cli: ["rules", "list"],
        path: "/limits/rules",
        sql: "SELECT pattern, concurrency, description, disabled FROM sys_rules",
      }}
    >
      <p class="lead">
        A call can be put under a scope, such as a tenant. If several rules match one, the most specific
        counts.
        {value.some(({ waiting }) => waiting > 0) && (
          <>
            {" "}
            <a href={linkTo(["invocations"], { status: "ready" })}>See those that wait</a>
          </>
        )}
      </p>
      <ul class="lines rules">
        {value.map((rule) => (
          <li key={rule.pattern}>
            {edited === rule.pattern ? (
              <RuleForm rule={rule} onDone={done} onLeave={() => setEdited(undefined)} />
            ) : (
              <Rule rule={rule} onEdit={mayAct ? () => setEdited(rule.pattern) : undefined} />
            )}
          </li>
        ))}
      </ul>
      {edited === "" ? (
        <RuleForm onDone={done} onLeave={() => setEdited(undefined)} />
      ) : (
        <div class="actions">
          {mayAct && <button onClick={() => setEdited("")}>Add a rule…</button>}
          <span role="status">{said}</span>
        </div>
      )}
    </Page>
  );
}

function headingOf(rules: readonly LimitRuleUse[]): string {
  if (rules.length === 0) return "Nothing limits how many invocations run at once";
  // An invocation counts under the rules of its scope, and of each part of its limit key.
  const most = Math.max(...rules.map(({ waiting }) => waiting));
  if (most === 0) return "No invocation waits for room in its scope";
  const [fullest] = rules.filter(({ waiting }) => waiting === most);
  return `${shownCount(most)} ${most === 1 ? "waits" : "wait"} for room under the rule ${fullest?.pattern}`;
}

type RuleProps = { readonly rule: LimitRuleUse; readonly onEdit: (() => void) | undefined };

function Rule({ rule, onEdit }: RuleProps): JSX.Element {
  const { pattern, concurrency, description, disabled, running, waiting, lanes } = rule;
  return (
    <>
      <div class="rule">
        <code>{pattern}</code>
        <span>{concurrency === undefined ? "any number" : `${shownCount(concurrency)} at once`}</span>
        <span>
          {disabled ? (
            "disabled"
          ) : (
            <>
              {waiting > 0 && <StateMark {...waitState("limit")} />} {shownCount(running)} run,{" "}
              {shownCount(waiting)} wait
              {lanes > 1 && `, in ${shownCount(lanes)} scopes or keys`}
            </>
          )}
        </span>
        {onEdit !== undefined && (
          <button onClick={onEdit} aria-label={`Change the rule ${pattern}`}>
            Change…
          </button>
        )}
      </div>
      {description !== undefined && (
        <span class="more">
          <bdi>{description}</bdi>
        </span>
      )}
    </>
  );
}
