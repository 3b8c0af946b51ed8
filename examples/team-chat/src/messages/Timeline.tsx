import { useLive, type ListResult } from "@kalamdb/client/react";
import { ArrowDown, CloudOff } from "lucide-react";
import { Fragment, useEffect, useLayoutEffect, type KeyboardEvent, type ReactNode } from "react";
import { useRoom } from "../rooms/RoomContext";
import { Empty, Loading, Problem } from "../ui/states";
import { useAction } from "../ui/useAction";
import { useOffline } from "../ui/useOffline";
import { MessageRow } from "./MessageRow";
import { isUnsent, ownReactions, type Message, type Receipt } from "./sql";
import { useScroll } from "./useScroll";
import "./messages.css";

interface Props {
  list: ListResult<Message>;
  /** The message that a thread starts with. */
  parent?: Message;
  /** Whether another query has shown that there are no messages, so that there is nothing to wait for. */
  knownEmpty: boolean;
  /** The message to jump to. */
  target: string | undefined;
  receipts?: Receipt[];
  onAtEnd?: (atEnd: boolean) => void;
  /** Called to leave the target for the latest messages. */
  onLatest: () => void;
  /** Shown if there are no messages. */
  children: ReactNode;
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

export function Timeline({ list, parent, knownEmpty, target, receipts = [], onAtEnd, onLatest, children }: Props) {
  const { group, me } = useRoom();
  const { viewport, onScroll, atEnd, followsEnd, scrollToEnd, scrollTo } = useScroll(list.hasNewer);
  const offline = useOffline();
  const paging = useAction();
  const rows = parent && !list.hasOlder ? [parent, ...list.rows] : list.rows;
  // The user's own reactions have their own plain query, in which a write shows at once, even offline.
  const mine = useLive(ownReactions(group, me));

  const stored = rows.filter((message) => !isUnsent(message));
  const seen = receipts.map(({ who, message }) => ({
    who,
    row: stored.findLast(({ id }) => BigInt(id) <= BigInt(message)),
  }));
  const unsent = rows.length > stored.length ? rows.at(-1)?.id : undefined;
  useEffect(() => {
    if (unsent) scrollToEnd();
  }, [unsent]);
  const hasEnd = !list.loading && !list.incomplete && !list.hasNewer;
  useEffect(() => onAtEnd?.(hasEnd && followsEnd()), [hasEnd, atEnd]);

  const hasTarget = list.rows.some(({ id }) => id === target);
  useLayoutEffect(() => {
    if (hasTarget) scrollTo(viewport.current!.querySelector("[aria-current] [data-row]")!);
    else if (!target) scrollToEnd();
    else if (list.hasNewer && followsEnd()) {
      // The target was deleted. Following the end from here would load every later page.
      const row = viewport.current!.querySelector("[data-row]");
      if (row) scrollTo(row);
    }
  }, [target, hasTarget, list.loading]);

  function scrolled() {
    onScroll();
    if (paging.busy || list.error) return;
    const { scrollTop, scrollHeight, clientHeight } = viewport.current!;
    if (list.hasOlder && scrollTop < 300) paging.run(list.loadOlder);
    else if (list.hasNewer && scrollHeight - scrollTop - clientHeight < 300) paging.run(list.loadNewer);
  }

  const pageButton = (load: () => Promise<boolean>, label: string) => (
    <button className="link" disabled={paging.busy} onClick={() => paging.run(load)}>
      {paging.busy ? "Loading…" : label}
    </button>
  );

  function withoutMessages() {
    if (list.error && !list.loading) return null;
    if (knownEmpty || !(list.loading || list.incomplete)) return children;
    if (list.loading || !offline) return <Loading error={list.error} />;
    return (
      <Empty icon={CloudOff} title="Not on this device yet">
        These messages will load when you are back online.
      </Empty>
    );
  }

  return (
    <div className="timeline">
      <div className="viewport" ref={viewport} onScroll={scrolled} onKeyDown={moveFocus}>
        <div role="log" aria-label={parent ? "Replies" : "Messages"}>
          <Problem error={list.loading ? undefined : list.error} />
          {offline && list.incomplete && !knownEmpty && list.rows.length > 0 && (
            <p className="hint">Some messages may be missing until you are back online.</p>
          )}
          {list.hasOlder && pageButton(list.loadOlder, "Show earlier messages")}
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
                  isTarget={message.id === target}
                  continued={previous !== parent && message.id !== target && continues(message, previous)}
                  myReactions={mine.rows.filter((row) => row.message === message.id).map(({ emoji }) => emoji)}
                  seenBy={seen
                    .filter(({ who, row }) => row === message && who !== message.sender)
                    .map(({ who }) => who)}
                />
                {message === parent && <p className="divider">Replies</p>}
              </Fragment>
            );
          })}
          {list.rows.length === 0 && withoutMessages()}
          {list.hasNewer && pageButton(list.loadNewer, "Show later messages")}
        </div>
      </div>
      {!atEnd && (
        <button className="jump" onClick={target ? onLatest : scrollToEnd}>
          <ArrowDown /> Latest messages
        </button>
      )}
    </div>
  );
}
