/** Lists the invocations and schedules that a replay check did not find compatible. */
import {
  formatIncompatibleGroup,
  formatScheduleVerdict,
  type IncompatibleGroup,
  type CompatibilityReport,
} from "@holdfast/protocol";
import { formatCount, hrefTo, StatusIcon, LabelLink, SafeText } from "@holdfast/ui";
import type { JSX } from "preact";

const GROUPS_SHOWN = 20;
const VALUES_SHOWN = 10;
const IDS_SHOWN = 5;

export function IncompatibleGroupList({
  groups,
}: {
  readonly groups: readonly IncompatibleGroup[];
}): JSX.Element {
  return (
    <ul class="lines">
      {groups.slice(0, GROUPS_SHOWN).map((group) => (
        <Group key={group.invocations[0]?.id} group={group} />
      ))}
      {groups.length > GROUPS_SHOWN && <li>and {formatCount(groups.length - GROUPS_SHOWN)} more causes</li>}
    </ul>
  );
}

export function ScheduleCompatibilityList({
  findings,
}: Pick<CompatibilityReport["schedules"], "findings">): JSX.Element | null {
  if (findings.length === 0) return null;
  return (
    <ul class="lines">
      {findings.slice(0, GROUPS_SHOWN).map((finding) => (
        <li key={finding.name}>
          <span>
            {finding.kind === "stops" && <StatusIcon mark="fail" />}{" "}
            <SafeText>{formatScheduleVerdict(finding)}</SafeText>
          </span>
          <span class="more">
            <SafeText>{finding.edit ?? ""}</SafeText>
          </span>
        </li>
      ))}
      {findings.length > GROUPS_SHOWN && (
        <li>and {formatCount(findings.length - GROUPS_SHOWN)} more schedules</li>
      )}
    </ul>
  );
}

function Group({ group }: { readonly group: IncompatibleGroup }): JSX.Element {
  const { kind, service, handler, count, invocations, tags, edit } = group;
  return (
    <li>
      <span>
        {kind === "stops" && <StatusIcon mark="fail" />} <SafeText>{formatIncompatibleGroup(group)}</SafeText>
      </span>
      <span class="more">
        <SafeText>{`${service}/${handler}`}</SafeText>:{" "}
        {invocations.slice(0, IDS_SHOWN).map(({ id, key }, index) => (
          <span key={id}>
            {index > 0 && ", "}
            <LabelLink href={hrefTo(["invocations", id])} text={key ?? id} />
          </span>
        ))}
        {others(count, IDS_SHOWN)}
      </span>
      {tags.map(({ name, distinct, values }) => (
        <span class="more" key={name}>
          <SafeText>{name}</SafeText>:{" "}
          <SafeText>
            {values
              .slice(0, VALUES_SHOWN)
              .map(({ value }) => value)
              .join(", ")}
          </SafeText>
          {others(distinct, VALUES_SHOWN)}
        </span>
      ))}
      {edit !== undefined && (
        <span class="more">
          <SafeText>{edit}</SafeText>
        </span>
      )}
    </li>
  );
}

function others(count: number, limit: number): string {
  return count > limit ? `, and ${formatCount(count - limit)} more` : "";
}
