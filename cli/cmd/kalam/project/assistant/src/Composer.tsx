import { ArrowUp, Paperclip, Square, X } from "lucide-react";
import { useRef, useState, type KeyboardEvent, type SyntheticEvent } from "react";
import { call, db, q } from "./db";
import type { TurnRow } from "./turns";
import { IconButton } from "./ui/IconButton";
import { Problem } from "./ui/Problem";
import { useAction } from "./ui/useAction";
import { upload } from "./upload";
import { useDraft } from "./useDraft";

async function ask(chat: string, prompt: string, file?: File) {
  const stored = file && await upload(file);
  try {
    const [turn] = await call("app.send", { prompt, chat_id: chat || null, attachment: stored?.id ?? null, replaces: null }).execute();
    if (turn && !chat) location.hash = turn.chat;
  } catch (error) {
    if (stored) db.files.delete(stored.path).catch(console.warn);
    throw error;
  }
}

export function Composer({ chat, pending }: { chat: string; pending?: TurnRow }) {
  const { text, file, setText, putBack, setFile } = useDraft(chat);
  const [sending, setSending] = useState<string>();
  const picker = useRef<HTMLInputElement>(null);
  const { run, busy, error } = useAction();
  const prompt = text.trim() || file?.name;
  const ready = prompt && !pending && !busy;
  const stop = (turn: string) => run(() => q.updateTable("turns").set({ stopping: true }).where("id", "=", turn).execute());

  function send(event: SyntheticEvent) {
    event.preventDefault();
    if (!ready) return;
    setText("");
    setSending(prompt);
    run(() => ask(chat, prompt, file).then(() => setFile(undefined), (cause) => {
      putBack(text);
      throw cause;
    }).finally(() => setSending(undefined)));
  }

  function sendOnEnter(event: KeyboardEvent) {
    const composing = event.nativeEvent.isComposing || event.keyCode === 229; // Safari sets only the code
    if (event.key === "Enter" && !event.shiftKey && !composing) send(event);
  }

  return (
    <form onSubmit={send}>
      <Problem error={error} />
      {sending && <p className="notice" role="status">Sending: {sending.slice(0, 200)}</p>}
      {file && (
        <div className="file">
          <Paperclip /><span>{file.name}</span>
          <IconButton icon={X} label="Remove the file" disabled={busy} onClick={() => setFile(undefined)} />
        </div>
      )}
      <div className="composer">
        <input ref={picker} type="file" hidden value="" onChange={(event) => setFile(event.target.files?.[0])} />
        <IconButton icon={Paperclip} label="Attach a file" disabled={busy} onClick={() => picker.current?.click()} />
        <textarea
          aria-label="Question"
          placeholder="Ask anything"
          dir="auto"
          autoFocus
          rows={1}
          value={text}
          onChange={(event) => setText(event.target.value)}
          onKeyDown={sendOnEnter}
          onPaste={({ clipboardData }) => clipboardData.getData("text") || setFile(clipboardData.files[0] ?? file)}
        />
        {pending
          ? <IconButton icon={Square} label="Stop" className="primary stop" disabled={pending.stopping} onClick={() => stop(pending.id)} />
          : <IconButton icon={ArrowUp} label="Send" className="primary" type="submit" disabled={!ready} />}
      </div>
    </form>
  );
}
