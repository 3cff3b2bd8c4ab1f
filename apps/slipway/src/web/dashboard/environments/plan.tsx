/** The environment's plan while requests are in flight: what is live, what will be live and what is abandoned. */
import { UserText } from "@holdfast/ui";
import type { JSX } from "preact";

import type { EnvironmentView } from "../../../operations/views.ts";
import { planRows } from "../../../text/plan-report.ts";

export function PlanSummary({ environment }: { readonly environment: EnvironmentView }): JSX.Element | null {
  const rows = planRows(environment.plan);
  if (rows.length === 0) return null;
  return (
    <section class="notice" aria-label="Plan">
      {rows.map(([label, text]) => (
        <p key={`${label} ${text}`}>
          <span class="soft">{label}:</span> <UserText>{text}</UserText>
        </p>
      ))}
    </section>
  );
}
