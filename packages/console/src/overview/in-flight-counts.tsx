/** Counts the in-flight invocations by what they are waiting for. */
import { OPEN_STATUSES, type WaitReason } from "@holdfast/protocol";
import { Badge, errorText, linkTo, Section, formatCount } from "@holdfast/ui";
import type { JSX } from "preact";

import { waitBadge } from "../components/invocation-badges.ts";
import { ErrorMessage } from "../components/use-async-action.tsx";
import { useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";

/** The refresh interval for the counts. Counting requires a checkpoint, which a busy server writes at this interval anyway. */
const EVERY_MS = 10_000;

/** The pages that explain a wait reason in more detail. */
const DETAILS: Readonly<Partial<Record<WaitReason, readonly [section: string, link: string]>>> = {
  retry: ["failures", "Causes"],
  decision: ["decisions", "Resolve"],
  key: ["objects", "Lock holders"],
  limit: ["limits", "Rules"],
};

/**
 * @param incidents Identifies the open incidents. The invocations are counted again when it changes, so that the counts do
 * not contradict the incidents.
 */
export function InFlightCounts({ incidents }: { readonly incidents: string }): JSX.Element {
  const { admin } = useSession();
  const { value, error } = useFetch(
    () => admin.invocations.count("reason", { status: OPEN_STATUSES }),
    [incidents],
    EVERY_MS,
  );
  return (
    <Section title="In flight" note={value && formatCount(value.total)}>
      {error !== undefined && <ErrorMessage text={errorText(error)} />}
      {value?.total === 0 && (
        <p class="card all-clear">
          <span>
            No invocations are in flight. <a href={linkTo(["invocations"])}>View completed invocations</a>
          </span>
        </p>
      )}
      <ul class="lines in-flight">
        {value?.items.map(({ reason = "running", count }) => {
          const [section, link] = DETAILS[reason] ?? [];
          return (
            <li key={reason}>
              <a class="name" href={linkTo(["invocations"], { reason })}>
                <b class="number">{formatCount(count)}</b> <Badge {...waitBadge(reason)} />
              </a>
              {section !== undefined && <a href={linkTo([section])}>{link}</a>}
            </li>
          );
        })}
      </ul>
    </Section>
  );
}
