import { useLive } from "@kalamdb/client/react";
import { Sparkles } from "lucide-react";
import { useEffect, useRef } from "react";
import { Composer } from "./Composer";
import { Header } from "./Header";
import { useRoute } from "./route";
import { Turn } from "./Turn";
import { replacedBy, turnsOf } from "./turns";
import { Problem } from "./ui/Problem";

export function Chat() {
  const { chat = "", turn: found } = useRoute();
  // Streaming needs no code of its own: the server appends to a row, and this query is live.
  const { rows, loading, error } = useLive(turnsOf(chat), { skip: !chat });
  const pending = rows.find(({ state }) => state === "pending");
  const newest = rows.at(-1);
  const last = newest?.id;
  // These are hidden while the new answer is written, and come back if it fails or is stopped.
  const replaced = newest ? replacedBy(newest, rows) : [];
  const shown = pending ? rows.filter((turn) => !replaced.includes(turn)) : rows;

  const scroller = useRef<HTMLDivElement>(null);
  useEffect(() => void scroller.current?.scrollTo(0, 0), [last]); // the end of a reversed column
  useEffect(() => void document.getElementById(`turn-${found}`)?.scrollIntoView(), [found, loading]);

  return (
    <main>
      <Header key={chat} chat={chat} busy={!!pending} />
      <div ref={scroller} className="scroller" role="log" aria-label="Conversation" tabIndex={0}>
        <div className="turns">
          {!loading && rows.length === 0 && <Welcome />}
          {shown.map((turn) => (
            <Turn key={turn.id} turn={turn} last={turn === newest} busy={!!pending} kept={turn === newest ? replaced.length : 0} />
          ))}
          <Problem error={error} />
        </div>
      </div>
      <Composer chat={chat} pending={pending} />
    </main>
  );
}

function Welcome() {
  return (
    <div className="welcome">
      <Sparkles className="logo" />
      <h2>How can I help?</h2>
      <p>I remember what you tell me, read pictures, PDFs and text files, and keep your notes.</p>
      <p>Try “My sister Ana loves tulips”, then “Add a note to buy her a present”.</p>
    </div>
  );
}
