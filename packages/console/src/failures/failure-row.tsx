import type { FailureGroupInfo, FailureReport } from "@holdfast/protocol";
import { toSingleLine } from "@holdfast/protocol";
import { Badge, hrefTo, SafeText, formatCount, formatTime, Sparkline, type BadgeState } from "@holdfast/ui";
import type { JSX } from "preact";

import { TimestampLabel } from "../components/inline-labels.tsx";
import { CANCELLED_BADGE, FAILED_BADGE } from "../components/invocation-badges.ts";
import { TopTagValuesList } from "../components/tags.tsx";
import { BulkRetryButton } from "./bulk-retry.tsx";

/** The length of a shortened deployment id. The CLI also accepts id prefixes. */
const ID_LENGTH = "dp_".length + 6;
/** The status of a group whose invocations are all being retried or are paused. */
const IN_FLIGHT: BadgeState = { word: "In flight", mark: "warn" };

type FailureRowProps = {
  readonly group: FailureGroupInfo;
  readonly report: FailureReport;
  readonly now: number;
  readonly onDone: () => void;
};

export function FailureGroupRowView({ group, report, now, onDone }: FailureRowProps): JSX.Element {
  const { id, service, handler, where, message, count, open, repeated, since, newest, newWith } = group;
  const left = count - repeated;
  return (
    <li>
      <Badge {...(open === count ? IN_FLIGHT : group.byRequest === true ? CANCELLED_BADGE : FAILED_BADGE)} />
      <div class="cause">
        <a class="name" href={hrefTo(["invocations"], { failureGroup: id })} title={toSingleLine(message)}>
          <bdi>{message === "" ? "(no message)" : toSingleLine(message)}</bdi>
        </a>
        <p>
          <SafeText>{service}</SafeText>/<SafeText>{handler}</SafeText>
          {where !== undefined && (
            <>
              {", "}
              <SafeText>{where}</SafeText>
            </>
          )}
        </p>
        <p>
          {newWith !== undefined && (
            <strong>
              New since <code title={newWith.id}>{newWith.id.slice(0, ID_LENGTH)}</code>,{" "}
              {formatTime(Date.parse(newWith.at), now)}
            </strong>
          )}
          <span>
            {/* Only the latest failure of an in-flight invocation is known, so `since` would be too late. */}
            {open > 0 ? (
              "Last seen "
            ) : (
              <>
                First seen <TimestampLabel at={since} now={now} />, last seen{" "}
              </>
            )}
            <TimestampLabel at={newest} now={now} />
          </span>
          {open > 0 && open < count && <span>{formatCount(open)} retrying or paused</span>}
          {repeated > 0 && <span>{formatCount(repeated)} restarted</span>}
        </p>
        {Object.entries(group.tags ?? {}).map(([name, values]) => (
          <p key={name}>
            <TopTagValuesList name={name} values={values} query={{ failureGroup: id }} />
          </p>
        ))}
      </div>
      <div class="occurrences">
        <span>
          <b>{formatCount(count)}</b> <small>{count === 1 ? "invocation" : "invocations"}</small>
        </span>
        {/* The parts show when each invocation last failed, which says little while all of them are being retried. */}
        {open < count && (
          <Sparkline counts={group.parts} failures={group.parts} marker={deploymentShare(group, report)} />
        )}
      </div>
      <BulkRetryButton filter={{ service, handler, failureGroup: id }} count={left} onDone={onDone} />
    </li>
  );
}

/** Returns the position of the deployment that introduced the failure, as a share of the report's time range. */
function deploymentShare({ newWith }: FailureGroupInfo, report: FailureReport): number | undefined {
  const [after, until] = [Date.parse(report.after), Date.parse(report.until)];
  return newWith && (Date.parse(newWith.at) - after) / (until - after);
}
