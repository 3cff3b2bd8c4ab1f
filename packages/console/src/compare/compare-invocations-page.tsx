/** Shows two runs side by side, with their steps aligned by name and order. */
import type { InvocationDetail, InvocationSummary } from "@holdfast/client";
import {
  compareInvocationSteps,
  comparedStepDiffText,
  escapeLine,
  type ComparedStepOutcome,
  type ComparedStep,
} from "@holdfast/protocol";
import { Badge, hrefTo, SafeText, toQueryString, formatCount, formatElapsed, StatusIcon } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { DeploymentNameLabel } from "../components/deployment-name.tsx";
import { FailurePanel } from "../components/failure-details-view.tsx";
import { InvocationLink, TargetLabel, TimestampLabel } from "../components/inline-labels.tsx";
import { invocationBadge, waitOrFailureText } from "../components/invocation-badges.ts";
import { ConsolePage, loadingPage } from "../components/page-layout.tsx";
import { StoredValueView } from "../components/stored-value.tsx";
import { journalTypeLabel } from "../invocations/journal-rows.ts";
import { useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";

type ComparePageProps = {
  readonly id: string;
  /** The run to compare with. If undefined, the page lists candidates. */
  readonly other: string | undefined;
  /** True to also show the steps that do not differ. */
  readonly showsAll: boolean;
};

export function CompareInvocationsPage({ id, other, showsAll }: ComparePageProps): JSX.Element {
  return other === undefined ? <RunPicker id={id} /> : <Comparison ids={[id, other]} showsAll={showsAll} />;
}

const CRUMBS = [{ name: "Invocations", href: hrefTo(["invocations"]) }];
const PLACEHOLDER = { title: "Compare runs", crumbs: CRUMBS, failed: "Could not load the invocation" };
const OFFERED = 20;

/**
 * Lists the runs to compare with. Runs that are linked to this run by a restart come first. Other runs of the same handler
 * follow, newest first.
 */
function RunPicker({ id }: { readonly id: string }): JSX.Element {
  const { admin } = useSession();
  const response = useFetch(async () => {
    const own = await admin.invocations.get(id);
    const { service, handler, restartedFrom, restartedAs } = own;
    const near = [restartedFrom, restartedAs].flatMap((each) => each ?? []);
    const related = await Promise.all(near.map((each) => admin.invocations.get(each).catch(() => undefined)));
    const { items } = await admin.invocations.list({ service, handler, limit: OFFERED });
    const others = items.filter((each) => each.id !== own.id && !near.includes(each.id));
    return { own, offered: [...related.filter((each) => each !== undefined), ...others] };
  }, [id]);
  const { value, at = 0 } = response;
  if (value === undefined) return loadingPage(response, PLACEHOLDER);
  const { own, offered } = value;
  return (
    <ConsolePage
      title="Compare runs"
      crumbs={CRUMBS}
      summary={offered.length === 0 ? "No other runs to compare with" : "Select a run to compare with"}
      commands={{
        cli: ["invocations", "list", "--service", own.service, "--handler", own.handler],
        path: `/invocations${toQueryString({ service: own.service, handler: own.handler })}`,
      }}
    >
      <Title of={own} />
      <ul class="lines">
        {offered.map((run) => (
          <li key={run.id}>
            <Badge {...invocationBadge(run)} />{" "}
            <a href={hrefTo(["invocations", own.id, "compare", run.id])}>
              {relationText(own, run)} <TimestampLabel at={run.createdAt} now={at} />
            </a>{" "}
            <TargetLabel of={run} /> <code class="soft">{run.id}</code>
            <span class="more">
              <SafeText>{waitOrFailureText(run)}</SafeText>
            </span>
          </li>
        ))}
      </ul>
    </ConsolePage>
  );
}

function relationText(own: InvocationDetail, { id }: InvocationSummary): string {
  if (id === own.restartedFrom) return "Original run, created";
  return id === own.restartedAs ? "Restarted run, created" : "Run created";
}

function Title({ of }: { readonly of: InvocationSummary }): JSX.Element {
  return (
    <p class="lead">
      <TargetLabel of={of} /> <InvocationLink id={of.id} />
    </p>
  );
}

/** The maximum number of journal entries compared per run. The CLI compares all entries. */
const ENTRIES_MAX = 20_000;

type ComparisonProps = { readonly ids: readonly [string, string]; readonly showsAll: boolean };

function Comparison({ ids, showsAll }: ComparisonProps): JSX.Element {
  const { admin } = useSession();
  const response = useFetch(
    () =>
      Promise.all(
        ids.map(async (id) => admin.invocations.withJournal(await admin.invocations.get(id), ENTRIES_MAX)),
      ),
    [...ids],
  );
  const { value, at = 0 } = response;
  const [first, second] = value?.toSorted((a, b) => Date.parse(a.createdAt) - Date.parse(b.createdAt)) ?? [];
  if (first === undefined || second === undefined) return loadingPage(response, PLACEHOLDER);
  const steps = compareInvocationSteps(first, second);
  const different = steps.filter(({ differences }) => differences.length > 0);
  const visible = showsAll ? steps : different;
  const all = showsAll ? ["--all"] : [];
  return (
    <ConsolePage
      title="Compare runs"
      crumbs={CRUMBS}
      summary={<bdi>{summarize(different)}</bdi>}
      commands={{
        cli: ["invocations", "compare", first.id, second.id, ...all],
        path: `/invocations/${second.id}`,
      }}
    >
      <div class="runs">
        <Run title="First run" run={first} now={at} />
        <Run title="Second run" run={second} now={at} />
      </div>
      <h2>
        {showsAll ? "All steps" : "Steps that differ"}{" "}
        <span>
          {formatCount(visible.length)} of {formatCount(steps.length)}
        </span>
      </h2>
      <p class="lead">
        <a href={hrefTo(["invocations", ids[0], "compare", ids[1]], { all: showsAll ? undefined : "1" })}>
          {showsAll ? "Show only differences" : "Show all steps"}
        </a>
      </p>
      {visible.length > 0 && <ColumnNames />}
      <ol class="lines compared">
        {visible.map((step, index) => (
          <li key={index}>
            <Step step={step} />
          </li>
        ))}
      </ol>
      {[first, second].map(
        ({ id, journal, journalEntries }) =>
          journal.length < journalEntries && (
            <p class="lead" key={id}>
              Only the first {formatCount(journal.length)} of {formatCount(journalEntries)} journal entries of{" "}
              <code>{id}</code> were compared.
            </p>
          ),
      )}
    </ConsolePage>
  );
}

/** Returns the summary. It mentions a difference in duration only if nothing else differs. */
function summarize(different: readonly ComparedStep[]): string {
  const step =
    different.find(({ differences }) => differences.some((each) => each !== "duration")) ?? different[0];
  if (step === undefined) return "No differences found";
  if (step.type === "Input") return "The runs had different inputs";
  return `First difference: ${stepName(step)} (${comparedStepDiffText(step)})`;
}

function stepName({ type, name }: ComparedStep): string {
  return escapeLine(name === "" ? journalTypeLabel(type) : `${journalTypeLabel(type)} ${name}`);
}

type RunProps = { readonly title: string; readonly run: InvocationDetail; readonly now: number };

function Run({ title, run, now }: RunProps): JSX.Element {
  const { createdAt, completedAt, deployment } = run;
  return (
    <section aria-label={title}>
      <h2>
        {title} <Badge {...invocationBadge(run)} />
      </h2>
      <Title of={run} />
      <p class="more">
        <TimestampLabel at={createdAt} now={now} />
        {completedAt !== undefined &&
          `, took ${formatElapsed(Date.parse(completedAt) - Date.parse(createdAt))}`}
        {deployment !== undefined && (
          <>
            {" on "}
            <DeploymentNameLabel id={deployment} release={run.release} />
          </>
        )}
      </p>
      <p class="more">
        <SafeText>{waitOrFailureText(run)}</SafeText>
      </p>
    </section>
  );
}

function Step({ step }: { readonly step: ComparedStep }): JSX.Element {
  const [isOpen, setIsOpen] = useState(false);
  const [one, other] = step.sides;
  return (
    <details onToggle={({ currentTarget }) => setIsOpen(currentTarget.open)}>
      <summary>
        <SafeText>{stepName(step)}</SafeText>
        <StepSummary side={one} />
        <StepSummary side={other} />
        <b>{comparedStepDiffText(step)}</b>
      </summary>
      {isOpen && (
        <div class="runs">
          <StepDetails title="First run" side={one} />
          <StepDetails title="Second run" side={other} />
        </div>
      )}
    </details>
  );
}

type SideProps = { readonly side: ComparedStepOutcome | undefined };

function StepSummary({ side }: SideProps): JSX.Element {
  if (side === undefined) return <span class="none">–</span>;
  const { isOpen, failure, tookMs } = side;
  const took = tookMs === undefined || tookMs === 0 ? "" : formatElapsed(tookMs);
  return (
    <span>
      {failure !== undefined && <StatusIcon mark="fail" />} {isOpen ? "no result" : took}{" "}
      <bdi>{escapeLine(failure?.message ?? valueText(side))}</bdi>
    </span>
  );
}

const BRIEF_LENGTH = 200;

function valueText({ value, entry }: ComparedStepOutcome): string {
  const { json, text = "", base64 = text } = value ?? entry.value ?? {};
  return (json === undefined ? base64 : JSON.stringify(json)).slice(0, BRIEF_LENGTH);
}

function StepDetails({ title, side }: SideProps & { readonly title: string }): JSX.Element {
  const { entry, value, failure } = side ?? {};
  return (
    <div>
      {side === undefined && <p class="none">This run does not have this step.</p>}
      {entry?.value !== undefined && value !== entry.value && (
        <StoredValueView label={`${title}: input`} value={entry.value} />
      )}
      {value !== undefined && <StoredValueView label={`${title}: result`} value={value} />}
      {failure !== undefined && <FailurePanel failure={failure} />}
    </div>
  );
}

function ColumnNames(): JSX.Element {
  return (
    <p class="compared-head" aria-hidden="true">
      <span>Step</span>
      <span>First run</span>
      <span>Second run</span>
      <span>Difference</span>
    </p>
  );
}
