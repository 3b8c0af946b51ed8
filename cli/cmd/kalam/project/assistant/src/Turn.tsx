import { Eraser, Pencil, RefreshCw } from "lucide-react";
import { memo, useState } from "react";
import { Answer } from "./Answer";
import { Attachment } from "./Attachment";
import { Changes } from "./Changes";
import { call, forget } from "./db";
import type { TurnRow } from "./turns";
import { Copy } from "./ui/Copy";
import { Dialog } from "./ui/Dialog";
import { IconButton } from "./ui/IconButton";
import { Problem } from "./ui/Problem";
import { useAction } from "./ui/useAction";

interface Props {
  turn: TurnRow;
  last: boolean;
  busy: boolean;
  kept: number; // how many earlier turns this one has not replaced yet; asking again replaces them too
}

export const Turn = memo(function Turn({ turn, last, busy, kept }: Props) {
  const { id, chat, question, file, answer, state, cost, label, undone } = turn;
  const [dialog, setDialog] = useState<"edit" | "regenerate" | "forget">();
  const action = useAction();
  const close = () => setDialog(undefined);
  const long = question.length > 2000;
  const replaces = kept > 0 ? turn.redoes : id;
  const replace = (prompt: string) => call("app.send", { prompt, chat_id: chat, attachment: file, replaces }).execute();
  const regenerate = () => (label && !undone ? setDialog("regenerate") : action.run(() => replace(question)));
  return (
    <article id={`turn-${id}`} aria-busy={state === "pending"}>
      {file && <Attachment id={file} />}
      <p className={long ? "question long" : "question"} tabIndex={long ? 0 : undefined} dir="auto">{question}</p>
      <Answer turn={turn} />
      <Outcome {...turn} />
      {kept > 0 && state !== "pending" && (
        <p className="notice">
          {kept === 1 ? "The earlier answer was kept. Asking again replaces it." : `The ${kept} earlier answers were kept. Asking again replaces them.`}
        </p>
      )}
      {label && <Changes turn={id} label={label} undone={undone} />}
      {state !== "pending" && (
        <footer>
          {answer && <Copy label="Copy answer" text={() => answer} />}
          {last && <IconButton icon={RefreshCw} label="Regenerate" disabled={action.busy} onClick={regenerate} />}
          <IconButton icon={Pencil} label="Edit question" disabled={busy} onClick={() => setDialog("edit")} />
          <IconButton icon={Eraser} label="Forget" onClick={() => setDialog("forget")} />
          <small>{cost} {cost === 1 ? "credit" : "credits"}</small>
        </footer>
      )}
      <Problem error={action.error} />
      {dialog === "edit" && (
        <Dialog title="Edit the question" action="Ask again" onSubmit={(field) => replace(field("question").trim() || question)} onClose={close}>
          <textarea name="question" aria-label="Edited question" required rows={4} defaultValue={question} />
          <p>This replaces the answer{last ? "" : " and the rest of the chat"}{kept > 0 && " and what was kept before it"}. Any changes to your notes stay.</p>
        </Dialog>
      )}
      {dialog === "regenerate" && (
        <Dialog title="Regenerate the answer?" action="Ask again" onSubmit={() => replace(question)} onClose={close}>
          <p>Any changes to your notes stay, and the new answer may repeat them. To avoid that, undo them first.</p>
        </Dialog>
      )}
      {dialog === "forget" && (
        <Dialog title="Forget this question?" action="Delete" onSubmit={() => forget("id", id)} onClose={close}>
          <p>This deletes it for good, with its answer{file && " and file"}. Your notes and other answers stay.</p>
        </Dialog>
      )}
    </article>
  );
});

// Daily limits start again at midnight UTC.
const renewal = new Date(new Date().setUTCHours(24, 0, 0, 0)).toLocaleTimeString([], { timeStyle: "short" });
const capped = `Your account or the assistant has reached its usage limit. Daily limits start again at ${renewal}.`;

const problems: Record<string, string> = {
  model_context_full: "This is too long for the model. Try a shorter question or a smaller file.",
  model_content_filter: "The provider’s content filter refused this. Try other words, or a new chat.",
  model_file: "The model can’t read this file. Ask again without it.",
  model_balance: "The assistant’s account with its provider is empty. Please try again later.",
};

function Outcome({ state, problem, answer, cost }: TurnRow) {
  if (state === "stopped") return <p className="notice">The answer was stopped.{cost > 5 && " In a chat with files, a stop costs 5 more credits."}</p>;
  if (state === "cut") return <p className="notice">{problems[problem ?? ""] ?? "The answer was cut short."}</p>;
  if (state === "done" && !answer.trim()) return <p className="notice">The model wrote no text.</p>;
  if (state !== "failed" && state !== "capped") return null;
  return (
    <p className="problem">
      {state === "capped" ? capped : problems[problem ?? ""] ?? "The answer failed."}
      {cost === 0 && " You got your credits back."}
      {import.meta.env.DEV && (state === "capped" ? " See daily_tokens in schema.sql, and model_tokens in kalamdb.toml." : " The server’s log has the reason.")}
    </p>
  );
}
