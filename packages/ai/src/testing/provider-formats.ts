/** Encodes a model's response in the HTTP formats of the providers. */

/** One response. `tool` is the name of a tool that the model calls after the text. */
export interface Reply {
  readonly text: string;
  readonly tool?: string;
  readonly isTruncated?: boolean;
}

export interface Format {
  /** The body of a response that is not streamed. */
  body(reply: Reply, id: string): object;
  /** The server-sent events of a streamed response. The first `HEAD_EVENTS` include text, but no finish reason. */
  events(reply: Reply, id: string): object[];
  /** The event that reports an overloaded server in the middle of a stream. */
  readonly overloaded: object;
}

const INPUT = '{"order":7}';
const tokensOf = (text: string): string[] => [text.slice(0, 2), text.slice(2)];

const chatEnd = ({ tool, isTruncated }: Reply): string =>
  isTruncated ? "length" : tool ? "tool_calls" : "stop";
const chatCalls = ({ tool }: Reply, id: string): object =>
  tool
    ? {
        tool_calls: [
          { index: 0, id: `call_${id}`, type: "function", function: { name: tool, arguments: INPUT } },
        ],
      }
    : {};
const CHAT_USAGE = { prompt_tokens: 3, completion_tokens: 5, total_tokens: 8 };

const chatCompletions: Format = {
  body(reply, id) {
    const message = { role: "assistant", content: reply.text, ...chatCalls(reply, id) };
    return {
      id,
      created: 1,
      model: "m",
      usage: CHAT_USAGE,
      choices: [{ index: 0, message, finish_reason: chatEnd(reply) }],
    };
  },
  events(reply, id) {
    const chunk = (delta: object, end?: string) => ({
      id,
      created: 1,
      model: "m",
      choices: [{ index: 0, delta, finish_reason: end ?? null }],
    });
    return [
      chunk({ role: "assistant", content: "" }),
      ...tokensOf(reply.text).map((content) => chunk({ content })),
      chunk(chatCalls(reply, id)),
      { ...chunk({}, chatEnd(reply)), usage: CHAT_USAGE },
    ];
  },
  overloaded: { error: { message: "Overloaded", type: "server_error", code: null, param: null } },
};

function responseOf({ text, tool, isTruncated }: Reply, id: string) {
  const content = [{ type: "output_text", text, annotations: [] }];
  const message = { type: "message", id: `msg_${id}`, role: "assistant", status: "completed", content };
  const call = {
    type: "function_call",
    id: `fc_${id}`,
    call_id: `call_${id}`,
    name: tool,
    arguments: INPUT,
    status: "completed",
  };
  return {
    id,
    created_at: 1,
    model: "m",
    output: tool ? [message, call] : [message],
    incomplete_details: isTruncated ? { reason: "max_output_tokens" } : null,
    usage: { input_tokens: 3, output_tokens: 5 },
  };
}

const responses: Format = {
  body: responseOf,
  events(reply, id) {
    const response = responseOf(reply, id);
    const deltas = tokensOf(reply.text).map((delta) => ({
      type: "response.output_text.delta",
      item_id: `msg_${id}`,
      output_index: 0,
      delta,
    }));
    return [
      { type: "response.created", response },
      ...response.output.flatMap((item, index) => [
        { type: "response.output_item.added", output_index: index, item },
        ...(index === 0 ? deltas : []),
        { type: "response.output_item.done", output_index: index, item },
      ]),
      { type: reply.isTruncated ? "response.incomplete" : "response.completed", response },
    ];
  },
  overloaded: {
    type: "error",
    sequence_number: 3,
    error: { type: "server_error", code: "server_error", message: "Overloaded", param: null },
  },
};

function messageOf({ text, tool, isTruncated }: Reply, id: string) {
  const call = { type: "tool_use", id: `call_${id}`, name: tool, input: JSON.parse(INPUT) };
  return {
    type: "message",
    id,
    model: "m",
    role: "assistant",
    content: [{ type: "text", text }, ...(tool ? [call] : [])],
    stop_reason: isTruncated ? "max_tokens" : tool ? "tool_use" : "end_turn",
    usage: { input_tokens: 3, output_tokens: 5 },
  };
}

const messages: Format = {
  body: messageOf,
  events(reply, id) {
    const message = messageOf(reply, id);
    const block = (index: number, start: object, deltas: object[]) => [
      { type: "content_block_start", index, content_block: start },
      ...deltas.map((delta) => ({ type: "content_block_delta", index, delta })),
      { type: "content_block_stop", index },
    ];
    const [, call] = message.content;
    return [
      { type: "message_start", message: { ...message, content: [], stop_reason: null } },
      ...block(
        0,
        { type: "text", text: "" },
        tokensOf(reply.text).map((text) => ({ type: "text_delta", text })),
      ),
      ...(call ? block(1, { ...call, input: {} }, [{ type: "input_json_delta", partial_json: INPUT }]) : []),
      { type: "message_delta", delta: { stop_reason: message.stop_reason }, usage: message.usage },
      { type: "message_stop" },
    ];
  },
  overloaded: { type: "error", error: { type: "overloaded_error", message: "Overloaded" } },
};

export const HEAD_EVENTS = 3;

/** The formats by request path. */
export const FORMATS: Readonly<Record<string, Format>> = {
  "/chat/completions": chatCompletions,
  "/responses": responses,
  "/messages": messages,
};
