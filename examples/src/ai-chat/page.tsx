/** The chat page. The ID of the chat is in the URL, so a reload shows the same chat. */
import { useChat } from "@ai-sdk/react";
import { HoldfastChatTransport } from "@holdfast/ai/transport";
import { generateId, lastAssistantMessageIsCompleteWithApprovalResponses, type UIMessage } from "ai";
import { useEffect, type ReactNode } from "react";
import { createRoot } from "react-dom/client";

const transport = new HoldfastChatTransport({ api: "/api/chat" });

function Chat({ id, stored }: { readonly id: string; readonly stored: UIMessage[] }): ReactNode {
  const chat = useChat({
    id,
    messages: stored,
    transport,
    resume: true,
    sendAutomaticallyWhen: lastAssistantMessageIsCompleteWithApprovalResponses,
  });
  useEffect(() => transport.attach(chat));
  const { messages, status, error, sendMessage, addToolApprovalResponse } = chat;
  const show = (part: UIMessage["parts"][number], key: number): ReactNode => {
    if (part.type === "text") return <p key={key}>{part.text}</p>;
    if (!("toolCallId" in part)) return undefined;
    const decide = (approved: boolean) => () =>
      void addToolApprovalResponse({ id: part.approval?.id ?? "", approved });
    return (
      <div key={key}>
        <code>{`${part.type} ${JSON.stringify(part.input) ?? ""}: ${part.state}`}</code>
        {part.state === "approval-requested" && (
          <>
            <button onClick={decide(true)}>Approve</button>
            <button onClick={decide(false)}>Deny</button>
          </>
        )}
      </div>
    );
  };
  const isBusy = status === "submitted" || status === "streaming";
  return (
    <>
      {messages.map(({ id, role, parts }) => (
        <article key={id} className={role}>
          {parts.map(show)}
        </article>
      ))}
      {error !== undefined && <p role="alert">{error.message}</p>}
      {error !== undefined && <button onClick={() => void sendMessage()}>Retry</button>}
      <form action={(form) => void sendMessage({ text: form.get("text") as string })}>
        <input name="text" aria-label="Message" placeholder="Count to 100, or ask for a refund" required />
        <button disabled={isBusy}>Send</button>
        <button type="button" disabled={!isBusy} onClick={() => void transport.stop(id)}>
          Stop
        </button>
      </form>
    </>
  );
}

location.hash ||= generateId();
const id = location.hash.slice(1);
const root = createRoot(document.body.appendChild(document.createElement("main")));
root.render(<Chat id={id} stored={await transport.messages(id)} />);
