import { StatusIcon } from "@holdfast/ui";
import type { JSX } from "preact";

export function ScheduleWarnings({
  warnings = [],
}: {
  readonly warnings: readonly string[] | undefined;
}): JSX.Element {
  return (
    <>
      {warnings.map((text) => (
        <p key={text} role="note">
          <StatusIcon mark="warn" /> <b>Warning:</b> <bdi>{text}</bdi>
        </p>
      ))}
    </>
  );
}
