/** Shows the code that in-flight invocations still depend on: versions that no deployment serves, and `ctx.since` names. */
import type { SinceName } from "@holdfast/client";
import { formatSinceUsage, unservedHeadline } from "@holdfast/protocol";
import { Form, linkTo, UserText } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { ReplayCheckGroups } from "../components/replay-check-groups.tsx";
import { ErrorMessage, useAsyncAction } from "../components/use-async-action.tsx";
import { useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";

const EVERY_MS = 15_000;

/**
 * Lists the invocations that need a code version that no deployment serves. `deployments` contains all deployment ids as one
 * string. When it changes, the list is refetched immediately.
 */
export function UnservedInvocations({ deployments }: { readonly deployments: string }): JSX.Element | null {
  const { admin } = useSession();
  const { value } = useFetch(() => admin.deployments.unserved(), [deployments], EVERY_MS);
  if (value === undefined || value.total === 0) return null;
  return (
    <section aria-label="Unavailable code versions">
      <h2>{unservedHeadline(value.total)}</h2>
      <ReplayCheckGroups groups={value.groups} />
    </section>
  );
}

/**
 * Lists the `ctx.since` names. The list is fetched only when the user asks for it, because the server has to replay every
 * in-flight journal.
 */
export function VersionMarkerList(): JSX.Element {
  const { admin } = useSession();
  const [names, setNames] = useState<readonly SinceName[]>();
  const { isBusy, problem, submitting } = useAsyncAction();
  return (
    <Form
      aria-label="ctx.since usage"
      onSubmit={submitting(async () => setNames(await admin.deployments.since()))}
    >
      <h2>
        In-place handler changes <span>names passed to ctx.since</span>
      </h2>
      {names !== undefined && (
        <ul class="lines">
          {names.length === 0 && <li>No in-flight invocation has reached a ctx.since call.</li>}
          {names.map((name) => (
            <Since key={name.name} since={name} />
          ))}
        </ul>
      )}
      <div class="actions">
        <button disabled={isBusy}>Check ctx.since usage</button>
        <span role="status">{isBusy && "Replaying in-flight invocations…"}</span>
      </div>
      <ErrorMessage text={problem} />
    </Form>
  );
}

function Since({ since }: { readonly since: SinceName }): JSX.Element {
  const [example] = since.examples;
  return (
    <li>
      <span>
        <UserText>{since.name}</UserText>: {formatSinceUsage(since)}
      </span>
      <span class="more">
        in <UserText>{since.handlers.join(", ")}</UserText>
        {example !== undefined && (
          <>
            , for example by <a href={linkTo(["invocations", example])}>{example}</a>
          </>
        )}
      </span>
    </li>
  );
}
