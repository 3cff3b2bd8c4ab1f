import type { Tables } from "@holdfast/engine";
import { EVENT_BATCH_SIZE_MAX, MessageType, type SdkMessage } from "@holdfast/protocol";

import { eventRecipients } from "../processor/event-recipients.ts";
import type { InvocationIds } from "../processor/invocation-ids.ts";

/**
 * Returns the ID of the invocation that a command creates or refers to. The state machine cannot generate the ID, because it
 * must not use randomness. For an event, returns its recipients as JSON.
 */
export function childIdOf(
  message: SdkMessage,
  { ids, tables }: { readonly ids: InvocationIds; readonly tables: Tables },
  sender: string,
): string | undefined {
  switch (message.type) {
    case MessageType.Call:
    case MessageType.OneWayCall: {
      const kind = tables.service(message.service)?.handlers.get(message.handler)?.kind;
      const address = { ...message, idempotencyKey: message.idempotencyKey, isRun: kind === "run" };
      return ids.forInvocation(address, tables);
    }
    case MessageType.AttachInvocation:
    case MessageType.GetInvocationOutput: {
      const { target } = message;
      if (target.kind === "invocation") return target.id;
      // The state machine looks up a workflow's run itself.
      if (target.kind === "workflow") return "";
      return ids.forInvocation({ ...target, isRun: false }, tables);
    }
    case MessageType.EmitEvent:
      return JSON.stringify(
        eventRecipients(
          tables,
          { name: message.event, key: message.key, scope: message.scope || undefined },
          (address) => ids.forInvocation(address, tables),
        ),
      );
    case MessageType.Error: {
      const target = message.invalidEvents && tables.invocations.get(sender)?.target;
      if (target === undefined) return undefined;
      const events = message.invalidEvents?.slice(0, EVENT_BATCH_SIZE_MAX);
      return JSON.stringify(events?.map(() => ids.forInvocation({ ...target, isRun: false }, tables)));
    }
    default:
      return undefined;
  }
}
