import type { Conversation } from "@kalamdb/client";
import { useConnection, useLive, usePresence, type InboxResult } from "@kalamdb/client/react";
import { ArrowLeft, Hash, Users } from "lucide-react";
import { useState } from "react";
import { Avatar, Name } from "../account/Person";
import { Composer } from "../messages/Composer";
import { receiptsOfOthers, type Message } from "../messages/sql";
import { Thread } from "../messages/Thread";
import { Timeline } from "../messages/Timeline";
import { useMessages } from "../messages/useMessages";
import { useThreadKey } from "../messages/useThreadKey";
import { navigate, type Route } from "../route";
import type { Presence } from "../schema";
import { IconButton } from "../ui/IconButton";
import { Empty, Problem } from "../ui/states";
import { MembersDialog } from "./MembersDialog";
import { readingInterval, typingInterval } from "./pacing";
import { RoomContext } from "./RoomContext";
import { RoomName } from "./RoomName";
import { useReading } from "./useReading";

interface Props {
  me: string;
  room: Conversation<Message>;
  route: Route;
  markRead: InboxResult["markRead"];
}

export function Room({ me, room, route, markRead }: Props) {
  const { group } = room;
  const { message, thread, reply } = route;
  const threadKey = useThreadKey(route);
  const [typing, setTyping] = useState(false);
  const [people, setPeople] = useState(0);
  const [atEnd, setAtEnd] = useState(false);
  const [showMembers, setShowMembers] = useState(false);

  const messages = useMessages(group, null, message);
  // These are the receipts of the other members, so the user's own writes never belong in them.
  const receipts = useLive(receiptsOfOthers(group, me), { optimistic: false });
  const presence = usePresence<Presence & { who: string }>(
    "presence",
    { typing },
    { group, intervalMs: typingInterval(people) },
  );
  const reading = useReading(room, atEnd, markRead, readingInterval(people));

  const present = useConnection().connected ? presence.rows : [];
  const here = new Set(present.map(({ who }) => who));
  if (here.size !== people) setPeople(here.size);
  const typists = [...new Set(present.filter((row) => row.typing && row.who !== me).map(({ who }) => who))];
  const position = { room: group, message };
  const showLatest = () => message && navigate({ ...route, message: undefined });

  return (
    <RoomContext value={{ group, position, me, isAdmin: room.role === "admin", setTyping }}>
      <section className="pane" aria-label="Room">
        <header>
          <IconButton icon={ArrowLeft} label="All conversations" className="back" onClick={() => navigate({})} />
          {room.peer ? <Avatar user={room.peer} /> : <Hash />}
          <h2 className="grow">
            <RoomName room={room} />
          </h2>
          {here.size > 1 && <span className="here">{here.size} here</span>}
          <button onClick={() => setShowMembers(true)}>
            <Users /> Members
          </button>
        </header>
        <Problem error={reading.error ?? (receipts.loading ? undefined : receipts.error)} />
        <Timeline
          list={messages}
          knownEmpty={!room.last}
          target={message}
          receipts={receipts.rows}
          onAtEnd={setAtEnd}
          onLatest={showLatest}
        >
          <Empty title="No messages yet">Say hello, or ask @assistant a question.</Empty>
        </Timeline>
        <Composer label="Message" thread={null} onSend={showLatest}>
          {typists.length === 1 && (
            <>
              <Name user={typists[0]!} /> is typing…
            </>
          )}
          {typists.length > 1 && "Several people are typing…"}
        </Composer>
      </section>
      {thread && (
        <Thread
          key={threadKey}
          id={thread}
          target={reply}
          inRoom={messages.rows.find(({ id }) => id === thread)}
          roomIncomplete={messages.incomplete}
        />
      )}
      {showMembers && <MembersDialog room={room} here={here} onClose={() => setShowMembers(false)} />}
    </RoomContext>
  );
}
