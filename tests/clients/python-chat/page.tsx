// The page of docs/clients/ai-sdk.md, with reasoning, tool calls and approvals.
import { useChat } from "@ai-sdk/react";
import { KalamChatTransport, type AnswerStatus } from "@kalamdb/client/ai";
import { getToolName, isToolUIPart, lastAssistantMessageIsCompleteWithApprovalResponses } from "ai";
import { StrictMode, useEffect, useState } from "react";
import { createRoot } from "react-dom/client";
import { db } from "./db.js";

const transport = new KalamChatTransport(db, { api: "/api/chat", sendToken: true });

function Chat({ id }: { id: string }) {
  const { messages, setMessages, sendMessage, addToolApprovalResponse, status, error } =
    useChat({ id, transport, sendAutomaticallyWhen: lastAssistantMessageIsCompleteWithApprovalResponses });
  const [stored, setStored] = useState<AnswerStatus>();
  useEffect(() => transport.watch(id, setMessages, { onStatus: setStored }), [id, setMessages]);
  const busy = status === "submitted" || status === "streaming" || stored === "streaming";

  return <form action={(form) => void sendMessage({ text: String(form.get("text")) })}>
    {messages.flatMap((message) => message.parts).map((part, i) => <div key={i}>
      {(part.type === "text" || part.type === "reasoning") && <p>{part.text}</p>}
      {isToolUIPart(part) && <p>{getToolName(part)}: {String(part.output ?? part.errorText ?? "...")}</p>}
      {isToolUIPart(part) && part.state === "approval-requested" && !busy &&
        <button type="button" onClick={() => void addToolApprovalResponse({ id: part.approval.id, approved: true })}>Approve</button>}
    </div>)}
    {(error || stored === "error") && <div role="alert">The answer failed.</div>}
    <input name="text" required />
    <button disabled={busy}>Send</button>
    {busy && <button type="button" onClick={() => void transport.stop(id)}>Stop</button>}
  </form>;
}

createRoot(document.getElementById("root")!).render(<StrictMode><Chat id={location.pathname} /></StrictMode>);
