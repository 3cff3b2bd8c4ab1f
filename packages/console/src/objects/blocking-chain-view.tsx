/**
 * Shows a chain of blocked invocations that ends at the root cause. Each invocation is waiting for the next one. A deadlock
 * is shown as a cycle.
 */
import type { BlockedBy, InvocationSummary } from "@holdfast/client";
import { Badge, hrefTo, SafeText } from "@holdfast/ui";
import type { JSX } from "preact";

import { TargetLabel } from "../components/inline-labels.tsx";
import { invocationBadge, waitOrFailureText } from "../components/invocation-badges.ts";

export function BlockingChainView({ by: { chain, circleFrom } }: { readonly by: BlockedBy }): JSX.Element {
  const isDeadlock = circleFrom !== undefined;
  return (
    <>
      <h2>
        Blocking chain{" "}
        {isDeadlock && <span>deadlock: cancel or kill one invocation in the cycle to resolve it</span>}
      </h2>
      <ol class="lines blockers">
        {chain.map(({ invocation }, index) => (
          <li key={invocation.id} class={isDeadlock && index >= circleFrom ? "ring" : undefined}>
            <Blocker invocation={invocation} />
          </li>
        ))}
      </ol>
    </>
  );
}

export function SlotHoldersPanel({
  holders,
}: {
  readonly holders: readonly InvocationSummary[];
}): JSX.Element {
  return (
    <>
      <h2>Concurrency slot holders</h2>
      <ul class="lines blockers">
        {holders.map((invocation) => (
          <li key={invocation.id}>
            <Blocker invocation={invocation} />
          </li>
        ))}
      </ul>
    </>
  );
}

function Blocker({ invocation }: { readonly invocation: InvocationSummary }): JSX.Element {
  return (
    <>
      <Badge {...invocationBadge(invocation)} />
      <a class="name" href={hrefTo(["invocations", invocation.id])}>
        <TargetLabel of={invocation} />
      </a>
      <span class="more">
        <SafeText>{waitOrFailureText(invocation)}</SafeText>
      </span>
    </>
  );
}
