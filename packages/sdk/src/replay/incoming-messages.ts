import {
  CANCEL_SIGNAL,
  MessageType,
  type EngineMessage,
  type Notification,
  type RunAckMessage,
} from "@holdfast/protocol";

/**
 * The messages that are delivered to the handler in order. The acknowledgement of a step's result is delivered at the same
 * point at which a replay delivers the step's completion.
 */
export type IncomingMessage = Notification | RunAckMessage;

const FIRST_NOTIFICATION = 0x8000;

export function isIncoming(message: EngineMessage): message is IncomingMessage {
  return message.type === MessageType.RunAck || message.type >= FIRST_NOTIFICATION;
}

/** Returns true if delivering the message can cause the session to send a message synchronously. */
export function mayTriggerSend(message: IncomingMessage): boolean {
  const { type } = message;
  return (
    isCancel(message) ||
    type === MessageType.CallInvocationIdCompletion ||
    type === MessageType.RequestEventCompletion
  );
}

export function isCancel(message: IncomingMessage): boolean {
  return message.type === MessageType.Signal && message.index === CANCEL_SIGNAL;
}
