import type { Conversation } from "@kalamdb/client";
import { useConnection, useList, useLive, usePresence, type InboxResult } from "@kalamdb/client/react";
import { ArrowLeft, Hash, Users } from "lucide-react";
import { useState } from "react";
import { Avatar, Name } from "../account/Person";
import { Composer } from "../messages/Composer";
import { selectMessages, type Message, type Receipt } from "../messages/sql";
import { Thread } from "../messages/Thread";
import { Timeline } from "../messages/Timeline";
import { navigate } from "../route";
import { IconButton } from "../ui/IconButton";
import { Empty, Problem } from "../ui/states";
import { MembersDialog } from "./MembersDialog";
import { RoomContext } from "./RoomContext";
import { RoomName } from "./RoomName";
import { useReading } from "./useReading";

interface Props {
  me: string;
  room: Conversation<Message>;
  thread: string | undefined;
  markRead: InboxResult["markRead"];
}

export function Room({ me, room, thread, markRead }: Props) {
  const { group } = room;
  const [typing, setTyping] = useState(false);
  const [atEnd, setAtEnd] = useState(true);
  const [showMembers, setShowMembers] = useState(false);

  const messages = useList<Message>(`${selectMessages} WHERE m.thread IS NULL`, [], { group, key: "m.id" });
  const receipts = useLive<Receipt>("SELECT who, message FROM receipts WHERE who <> $1", [me], { group });
  const presence = usePresence<{ who: string; typing: boolean }>("presence", { typing }, { group });
  const reading = useReading(room, atEnd && !messages.loading, markRead);

  const present = useConnection().connected ? presence.rows : [];
  const here = new Set(present.map(({ who }) => who));
  const typists = [...new Set(present.filter((row) => row.typing && row.who !== me).map(({ who }) => who))];

  return (
    <RoomContext value={{ group, me, isAdmin: room.role === "admin", setTyping }}>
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
        <Timeline list={messages} receipts={receipts.rows} onAtEnd={setAtEnd}>
          {messages.rows.length === 0 && (
            <Empty title="No messages yet">Say hello, or ask @assistant a question.</Empty>
          )}
        </Timeline>
        <Composer label="Message" thread={null}>
          {typists.length === 1 && (
            <>
              <Name user={typists[0]!} /> is typing…
            </>
          )}
          {typists.length > 1 && "Several people are typing…"}
        </Composer>
      </section>
      {thread && <Thread key={thread} id={thread} />}
      {showMembers && <MembersDialog room={room} here={here} onClose={() => setShowMembers(false)} />}
    </RoomContext>
  );
}
