/** The adapter for the Vercel AI SDK. Browsers import `./transport.ts` instead. */
export {
  chat,
  type ChatDefinition,
  type ChatOptions,
  type ChatSettings,
  type ChatSettingsFunction,
} from "./chat.ts";
export {
  durable,
  stepOf,
  type DurableAi,
  type DurableOptions,
  type StepOptions,
  type StepsOptions,
} from "./durable-call.ts";
export { chatMessages, chatRoute, type ChatClient, type ChatRouteOptions } from "./chat-route.ts";
