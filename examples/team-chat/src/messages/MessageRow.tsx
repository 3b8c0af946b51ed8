import { useMutation, useSmoothText } from "@kalamdb/client/react";
import { CheckCheck, Clock, MessageSquare, Pencil, Sparkles, Trash2 } from "lucide-react";
import { useState } from "react";
import { Avatar, Name } from "../account/Person";
import { q } from "../db";
import { useRoom } from "../rooms/RoomContext";
import { href, navigate } from "../route";
import { IconButton } from "../ui/IconButton";
import { Problem } from "../ui/states";
import { Editor } from "./Editor";
import { Markdown } from "./Markdown";
import { Picture } from "./Picture";
import { ReactionPicker, Reactions } from "./Reactions";
import { editMessage, isUnsent, type Message } from "./sql";

interface Props {
  message: Message;
  continued: boolean;
  inThread: boolean;
  isLast: boolean;
  /** Whether a search has led to this message. */
  isTarget: boolean;
  myReactions: string[];
  seenBy: string[];
}

const timeFormat = new Intl.DateTimeFormat(undefined, { timeStyle: "short" });

export function MessageRow({ message, continued, inThread, isLast, isTarget, myReactions, seenBy }: Props) {
  const { group, position, me, isAdmin } = useRoom();
  const [draft, setDraft] = useState<string>();
  const edit = useMutation(editMessage);
  const remove = useMutation(() => q.group(group).deleteFrom("messages").where("id", "=", message.id));
  const { id, sender, assistant } = message;
  const text = useSmoothText(message.text, assistant === "writing");
  const replies = Number(message.replies);
  const isSaved = !message._pending;
  const thread = { ...position, thread: id };

  function saveDraft() {
    if (draft?.trim() && draft !== message.text) void edit.mutate(group, id, draft.trim());
    setDraft(undefined);
  }

  function confirmDelete() {
    if (confirm(replies > 0 ? "Delete this message and its replies?" : "Delete this message?"))
      void remove.mutate();
  }

  return (
    <article
      className="message"
      data-continued={continued}
      aria-current={isTarget || undefined}
      tabIndex={isLast || isTarget ? 0 : -1}
    >
      {!continued && <Heading message={message} />}
      <div className="body" data-row data-pending={message._pending} aria-busy={assistant === "writing"}>
        {draft === undefined ? (
          <Markdown text={text} />
        ) : (
          <>
            <Editor
              label="Edit message"
              value={draft}
              onChange={setDraft}
              onSubmit={saveDraft}
              onEscape={() => setDraft(undefined)}
              autoFocus
            />
            <p className="note">
              <button className="link" onClick={saveDraft}>
                Save
              </button>
              <button className="link" onClick={() => setDraft(undefined)}>
                Cancel
              </button>
            </p>
          </>
        )}
        {message.image && <Picture file={message.image} unsent={isUnsent(message)} />}
        {assistant === "writing" && (
          <p className="note">
            <span className="spinner" /> Writing…
          </p>
        )}
        {assistant === "failed" && <p className="problem">The assistant did not finish. Ask again later.</p>}
        {message.edited && <p className="note">Edited</p>}
        {edit.error?.code === "INVALID_PARAMETER" && <Problem error={edit.error} />}
        {message._pending && (
          <p className="note sending">
            <Clock /> Waiting to send
          </p>
        )}
        <Reactions message={message} mine={myReactions} />
        {replies > 0 && !inThread && (
          <a className="replies" href={href(thread)}>
            <MessageSquare /> {replies} {replies === 1 ? "reply" : "replies"}
          </a>
        )}
        {seenBy.length > 0 && (
          <p className="note">
            <CheckCheck />
            <span>
              Seen by{" "}
              {seenBy.slice(0, 3).map((user, i) => (
                <span key={user}>
                  {i > 0 && ", "}
                  <Name user={user} />
                </span>
              ))}
              {seenBy.length > 3 && ` and ${seenBy.length - 3} more`}
            </span>
          </p>
        )}
      </div>
      {draft === undefined && (isSaved || !inThread) && (
        <div className="actions">
          {isSaved && <ReactionPicker message={message} mine={myReactions} />}
          {!inThread && <IconButton icon={MessageSquare} label="Reply in thread" onClick={() => navigate(thread)} />}
          {isSaved && sender === me && (
            <IconButton icon={Pencil} label="Edit" onClick={() => setDraft(message.text)} />
          )}
          {isSaved && (sender === me || isAdmin) && <IconButton icon={Trash2} label="Delete" onClick={confirmDelete} />}
        </div>
      )}
    </article>
  );
}

function Heading({ message: { sender, sent_at, assistant, imported } }: { message: Message }) {
  const time = <time dateTime={sent_at}>{timeFormat.format(new Date(sent_at))}</time>;
  if (assistant) {
    return (
      <>
        <span className="avatar bot">
          <Sparkles />
        </span>
        <h3>
          Assistant <span className="tag">Bot</span> {time}
        </h3>
      </>
    );
  }
  return (
    <>
      <Avatar user={sender} />
      <h3>
        {imported?.by ? (
          <>
            {String(imported.by)} <span className="tag">imported by @{sender}</span>
          </>
        ) : (
          <Name user={sender} />
        )}{" "}
        {time}
      </h3>
    </>
  );
}
