/** Admin API bodies for the comparison of triggers. A trigger starts a handler without a caller that could be updated with it. */

import type { EndpointManifest } from "../manifest.ts";

export type CallTriggerKind = "schedule" | "event" | "batch" | "kafka" | "webhook";

/** What a release does to one trigger. */
export type TriggerChange = {
  readonly kind: CallTriggerKind;
  /** The schedule's name, the event's name, the subscription's ID, or "service/handler" for a webhook or open batches. */
  readonly name: string;
  readonly service: string;
  readonly handler: string;
  /**
   * - `left-behind`: the trigger stays on a superseded deployment, because the release does not include its service.
   * - `doubled`: the trigger stays active, and the release has another one that the same event or occurrence starts.
   */
  readonly change: "added" | "removed" | "renamed" | "changed" | "left-behind" | "doubled";
  /** The trigger's name and handler before a rename. */
  readonly renamedFrom?: { readonly name: string; readonly service: string; readonly handler: string };
  /** Present if work may be lost, repeated or rejected. */
  readonly warning?: string;
};

export const TRIGGER_KIND_LABELS: Readonly<Record<CallTriggerKind, string>> = {
  schedule: "schedule",
  event: "event subscription",
  batch: "open batches",
  kafka: "Kafka subscription",
  webhook: "webhook",
};

/** Returns the name that a rename replaces. An event keeps its name, so for a subscription this is the handler. */
export function formerTriggerName({ kind, renamedFrom }: TriggerChange): string | undefined {
  return (
    renamedFrom && (kind === "event" ? `${renamedFrom.service}/${renamedFrom.handler}` : renamedFrom.name)
  );
}

export function triggerWarnings(triggers: readonly TriggerChange[] = []): string[] {
  return triggers.flatMap(({ warning }) => warning ?? []);
}

/** `POST /check/triggers`. */
export type CheckTriggersRequest = { readonly manifest: EndpointManifest };

export type CheckTriggersResponse = {
  readonly triggers: readonly TriggerChange[];
  /** The limit rules and pauses of former names that the new names lack. Absent if there are none. */
  readonly warnings?: readonly string[];
};
