/** Shows one failure group: its count, message, location, first occurrence and actions. */
import type { FailureGroupInfo, FailureReport } from "@holdfast/protocol";
import { inOneLine } from "@holdfast/protocol";
import { linkTo, Name, shownCount, shownMoment, StateMark, type State } from "@holdfast/ui";
import type { JSX } from "preact";

import { Moment } from "../parts/names.tsx";
import { TagCounts } from "../parts/tags.tsx";
import { TryAgain } from "./try-again.tsx";

/** The length of a shortened deployment id. The CLI also accepts id prefixes. */
const ID_LENGTH = "dp_".length + 6;

type FailureRowProps = {
  readonly group: FailureGroupInfo;
  readonly report: FailureReport;
  readonly now: number;
  readonly onDone: () => void;
};

export function FailureRow({ group, report, now, onDone }: FailureRowProps): JSX.Element {
  const { id, service, handler, where, message, count, open, repeated, since, newest, newWith } = group;
  const left = count - repeated;
  const state: Pick<State, "mark" | "tone"> =
    open === count ? { mark: "retry", tone: "retry" } : { mark: "fail", tone: "stop" };
  return (
    <li>
      <b>{shownCount(count)}</b>
      <StateMark {...state} />
      <div class="what">
        <a href={linkTo(["invocations"], { failureGroup: id })} title={inOneLine(message)}>
          <bdi>{message === "" ? "(no message)" : inOneLine(message)}</bdi>
        </a>
        <p>
          <Name>{service}</Name>/<Name>{handler}</Name>
          {where !== undefined && (
            <>
              {", "}
              <Name>{where}</Name>
            </>
          )}
        </p>
        <p>
          {newWith !== undefined && (
            <strong>
              New since <code title={newWith.id}>{newWith.id.slice(0, ID_LENGTH)}</code>,{" "}
              {shownMoment(Date.parse(newWith.at), now)}
            </strong>
          )}
          <span>
            First seen <Moment at={since} now={now} />, last seen <Moment at={newest} now={now} />
          </span>
          {open > 0 && open < count && <span>{shownCount(open)} retrying or paused</span>}
          {repeated > 0 && <span>{shownCount(repeated)} restarted</span>}
        </p>
        {Object.entries(group.tags ?? {}).map(([name, values]) => (
          <p key={name}>
            <TagCounts name={name} values={values} query={{ failureGroup: id }} />
          </p>
        ))}
      </div>
      <Parts group={group} report={report} />
      <TryAgain filter={{ failureGroup: id }} count={left} onDone={onDone} />
    </li>
  );
}

const WIDTH = 4;
const HEIGHT = 28;

/** A 24-bar histogram of failures over time. A line marks the deployment that introduced the failure. */
function Parts({
  group: { parts, newWith },
  report,
}: {
  readonly group: FailureGroupInfo;
  readonly report: FailureReport;
}): JSX.Element {
  const [after, until] = [Date.parse(report.after), Date.parse(report.until)];
  const most = Math.max(...parts);
  const length = parts.length * WIDTH;
  const deployed =
    newWith === undefined ? undefined : ((Date.parse(newWith.at) - after) / (until - after)) * length;
  return (
    <svg viewBox={`0 0 ${length} ${HEIGHT}`} class="parts" aria-hidden="true">
      {parts.map((count, index) => {
        const height = count === 0 ? 1 : Math.max(3, (count / most) * HEIGHT);
        return (
          <rect
            key={index}
            class={count === 0 ? "none" : undefined}
            x={index * WIDTH}
            y={HEIGHT - height}
            width={WIDTH - 1}
            height={height}
          />
        );
      })}
      {deployed !== undefined && deployed >= 0 && <path d={`M${deployed.toFixed(1)} 0v${HEIGHT}`} />}
    </svg>
  );
}
