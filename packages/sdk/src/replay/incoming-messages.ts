import {
  CANCEL_SIGNAL_INDEX,
  MessageType,
  type EngineMessage,
  type Notification,
  type RunAckMessage,
} from "@holdfast/protocol";

/**
 * The messages that are delivered to the handler in order. The acknowledgement of a step's result is delivered at the same
 * point at which a replay delivers the step's completion.
 */
export type NotificationOrRunAck = Notification | RunAckMessage;

const FIRST_NOTIFICATION = 0x8000;

export function isNotificationOrAck(message: EngineMessage): message is NotificationOrRunAck {
  return message.type === MessageType.RunAck || message.type >= FIRST_NOTIFICATION;
}

/** Returns true if delivering the message can cause the session to send a message synchronously. */
export function mayTriggerSyncSend(message: NotificationOrRunAck): boolean {
  const { type } = message;
  return (
    isCancelNotification(message) ||
    type === MessageType.CallInvocationIdCompletion ||
    type === MessageType.RequestEventCompletion
  );
}

export function isCancelNotification(message: NotificationOrRunAck): boolean {
  return message.type === MessageType.Signal && message.index === CANCEL_SIGNAL_INDEX;
}
