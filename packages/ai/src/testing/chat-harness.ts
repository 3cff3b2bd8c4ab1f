/** Connects the AI SDK's chat state machine to a test engine, through the real transport and route. */
import { createTestEngine, type TestEngine } from "@holdfast/server/testing";
import {
  AbstractChat,
  isToolUIPart,
  lastAssistantMessageIsCompleteWithApprovalResponses,
  stepCountIs,
  type ChatInit,
  type UIMessage,
} from "ai";

import { chat, chatMessages, chatRoute, type ChatDefinition, type ChatSettings } from "../index.ts";
import { HoldfastChatTransport } from "../transport.ts";

/** The equivalent of `useChat` in one browser tab. */
export class Tab extends AbstractChat<UIMessage> {
  readonly holdfast: HoldfastChatTransport;

  constructor(transport: HoldfastChatTransport, messages: UIMessage[], init: ChatInit<UIMessage>) {
    const state = {
      status: "ready" as const,
      error: undefined,
      messages,
      pushMessage: (message) => (state.messages = [...state.messages, structuredClone(message)]),
      popMessage: () => (state.messages = state.messages.slice(0, -1)),
      replaceMessage: (index, message) =>
        (state.messages = state.messages.with(index, structuredClone(message))),
      snapshot: (value) => structuredClone(value),
    };
    const sendAutomaticallyWhen = lastAssistantMessageIsCompleteWithApprovalResponses;
    super({ id: "c1", transport, state, sendAutomaticallyWhen, ...init });
    this.holdfast = transport;
    transport.attach(this);
  }

  /** One line for each message. */
  get shown(): string[] {
    const describe = (part: UIMessage["parts"][number]): string[] => {
      if (isToolUIPart(part)) return [`[${part.toolCallId} ${part.state}]`];
      return "text" in part ? [part.text] : part.type === "step-start" ? [] : [`[${part.type}]`];
    };
    return this.messages.map(({ parts }) => parts.flatMap(describe).join("|"));
  }

  async decide(toolCallId: string, approved: boolean): Promise<void> {
    const parts = this.messages.flatMap((message) => message.parts.filter(isToolUIPart));
    await this.addToolApprovalResponse({
      id: parts.find((part) => part.toolCallId === toolCallId).approval.id,
      approved,
    });
  }
}

export class ChatHarness {
  engine!: TestEngine;
  chat!: ChatDefinition;
  readonly #tabs: Tab[] = [];
  #isClosed = false;

  static async open(
    settings: ChatSettings,
    { rules, ...options }: { replay?: "always"; rules?: "v1" } = {},
  ): Promise<ChatHarness> {
    const harness = new ChatHarness();
    harness.chat = chat("chat", { stopWhen: stepCountIs(5), ...settings }, { rules });
    harness.engine = await createTestEngine({ services: [harness.chat], log() {}, ...options });
    return harness;
  }

  readonly fetch = (url: string, init: RequestInit): Promise<Response> => {
    // A tab stops only its last stream. The others would retry for a minute.
    if (this.#isClosed) return Promise.resolve(new Response("The test has ended.", { status: 410 }));
    const route = chatRoute({
      client: this.engine,
      chat: this.chat,
      authorize: (_request, id) => id === "c1",
    });
    return route(new Request(new URL(url, "http://localhost"), init));
  };

  /** Loads the page, without resuming. */
  async tab(init: ChatInit<UIMessage> = {}, fetch = this.fetch): Promise<Tab> {
    const transport = new HoldfastChatTransport({ fetch });
    const tab = new Tab(transport, await transport.messages("c1"), init);
    this.#tabs.push(tab);
    return tab;
  }

  /** Loads a page that was rendered on the server. */
  async renderedTab(): Promise<Tab> {
    const messages = await chatMessages(this.engine, this.chat, "c1");
    const tab = new Tab(new HoldfastChatTransport({ fetch: this.fetch }), messages, {});
    this.#tabs.push(tab);
    return tab;
  }

  async crash(): Promise<void> {
    this.engine = await this.engine.restart();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const tab of this.#tabs) await tab.stop();
    this.#isClosed = true;
    await this.engine.close();
  }
}
