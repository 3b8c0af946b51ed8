import { useLive, type ListResult } from "@kalamdb/client/react";
import { ArrowDown } from "lucide-react";
import { Fragment, useEffect, type KeyboardEvent, type ReactNode } from "react";
import { useRoom } from "../rooms/RoomContext";
import { Loading, Problem } from "../ui/states";
import { useAction } from "../ui/useAction";
import { MessageRow } from "./MessageRow";
import type { Message, Receipt } from "./sql";
import { useScroll } from "./useScroll";
import "./messages.css";

interface Props {
  list: ListResult<Message>;
  /** The message that a thread starts with. */
  parent?: Message;
  receipts?: Receipt[];
  onAtEnd?: (atEnd: boolean) => void;
  children?: ReactNode;
}

const dayFormat = new Intl.DateTimeFormat(undefined, { dateStyle: "full" });
const dayOf = (message: Message) => dayFormat.format(new Date(message.sent_at));
const isPlain = (message: Message) => !message.assistant && !message.imported;

/** Whether a message follows its sender's previous one closely enough to share its heading. */
function continues(message: Message, previous: Message | undefined): boolean {
  return (
    previous?.sender === message.sender &&
    isPlain(message) &&
    isPlain(previous) &&
    dayOf(previous) === dayOf(message) &&
    Date.parse(message.sent_at) - Date.parse(previous.sent_at) < 5 * 60_000
  );
}

/** The arrow keys move between messages. */
function moveFocus(event: KeyboardEvent<HTMLElement>) {
  const step = { ArrowUp: -1, ArrowDown: 1 }[event.key];
  const all = [...event.currentTarget.querySelectorAll("article")];
  const index = all.indexOf(event.target as HTMLElement);
  if (!step || index < 0) return;
  event.preventDefault();
  all[index + step]?.focus();
}

export function Timeline({ list, parent, receipts = [], onAtEnd, children }: Props) {
  const { group, me } = useRoom();
  const { viewport, onScroll, atEnd, scrollToEnd } = useScroll();
  const older = useAction();
  const rows = parent && !list.hasOlder ? [parent, ...list.rows] : list.rows;
  // The user's own reactions have their own plain query, in which a write shows at once, even offline.
  const mine = useLive<{ message: string; emoji: string }>(
    "SELECT message, emoji, who FROM reactions WHERE who = $1",
    [me],
    { group },
  );

  const stored = rows.filter(({ id }) => !id.startsWith("pending:"));
  const seen = receipts.map(({ who, message }) => ({
    who,
    row: stored.findLast(({ id }) => BigInt(id) <= BigInt(message)),
  }));
  const unsent = rows.length > stored.length ? rows.at(-1)?.id : undefined;
  useEffect(() => {
    if (unsent) scrollToEnd();
  }, [unsent]);
  useEffect(() => onAtEnd?.(atEnd), [atEnd]);

  function scrolled() {
    onScroll();
    if (viewport.current!.scrollTop < 300 && list.hasOlder && !older.busy && !list.error) older.run(list.loadOlder);
  }

  return (
    <div className="timeline">
      <div className="viewport" ref={viewport} onScroll={scrolled} onKeyDown={moveFocus}>
        <div role="log" aria-label={parent ? "Replies" : "Messages"}>
          {list.loading || list.error ? <Loading error={list.error} /> : children}
          {list.hasOlder && (
            <button className="link" disabled={older.busy} onClick={() => older.run(list.loadOlder)}>
              {older.busy ? "Loading…" : "Show earlier messages"}
            </button>
          )}
          <Problem error={mine.loading ? undefined : mine.error} />
          {rows.map((message, i) => {
            const previous = rows[i - 1];
            return (
              <Fragment key={message.id}>
                {(!previous || dayOf(previous) !== dayOf(message)) && <p className="divider">{dayOf(message)}</p>}
                <MessageRow
                  message={message}
                  inThread={Boolean(parent)}
                  isLast={i === rows.length - 1}
                  continued={previous !== parent && continues(message, previous)}
                  myReactions={mine.rows.filter((row) => row.message === message.id).map(({ emoji }) => emoji)}
                  seenBy={seen
                    .filter(({ who, row }) => row === message && who !== message.sender)
                    .map(({ who }) => who)}
                />
                {message === parent && <p className="divider">{list.rows.length > 0 ? "Replies" : "No replies yet"}</p>}
              </Fragment>
            );
          })}
        </div>
      </div>
      {!atEnd && (
        <button className="jump" onClick={scrollToEnd}>
          <ArrowDown /> Latest messages
        </button>
      )}
    </div>
  );
}
