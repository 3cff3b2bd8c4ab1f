import type { JSX } from "preact";

import { StateMark } from "../parts/state-mark.tsx";

export function ScheduleWarnings({
  warnings = [],
}: {
  readonly warnings: readonly string[] | undefined;
}): JSX.Element {
  return (
    <>
      {warnings.map((text) => (
        <p key={text} role="note">
          <StateMark mark="ask" tone="ask" /> <b>Warning:</b> <bdi>{text}</bdi>
        </p>
      ))}
    </>
  );
}
