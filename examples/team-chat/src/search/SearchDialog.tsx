import type { Conversation } from "@kalamdb/client";
import { CircleAlert, CloudOff, Search, SearchX } from "lucide-react";
import type { MouseEvent } from "react";
import { Name } from "../account/Person";
import { isDirect, RoomName } from "../rooms/RoomName";
import { href } from "../route";
import { Dialog } from "../ui/Dialog";
import { Empty, explain, Loading } from "../ui/states";
import { maxHits, toQuery, type Hit } from "./query";
import { useSearch } from "./useSearch";
import "./search.css";

interface Props {
  typed: string;
  onType: (typed: string) => void;
  conversations: Conversation<unknown>[];
  onClose: () => void;
}

const dateFormat = new Intl.DateTimeFormat(undefined, { dateStyle: "medium" });

export function SearchDialog({ typed, onType, conversations, onClose }: Props) {
  const query = toQuery(typed);
  const { rows: hits, error, loading: busy, offline, refetch } = useSearch(query);

  function open({ currentTarget }: MouseEvent<HTMLAnchorElement>) {
    // A link to the current address changes nothing, but the user may have scrolled away since.
    if (currentTarget.hash === location.hash) {
      for (const found of document.querySelectorAll(".message[aria-current]")) found.scrollIntoView({ block: "center" });
    }
    onClose();
  }

  function content() {
    if (offline && (busy || error || !query)) {
      return (
        <Empty icon={CloudOff} title="Search needs a connection">
          It will start when you are back online.
        </Empty>
      );
    }
    if (!query) {
      return (
        <Empty icon={Search} title="Find a message">
          Type a few words from any of your rooms, threads or direct messages.
        </Empty>
      );
    }
    if (busy && !hits.length) return <Loading />;
    if (error) {
      return (
        <Empty icon={CircleAlert} title="The search failed" action={<button onClick={refetch}>Try again</button>}>
          {explain(error)}
        </Empty>
      );
    }
    if (!hits.length) {
      return (
        <Empty icon={SearchX} title="No messages found">
          Check the spelling, or try fewer words.
        </Empty>
      );
    }
    return (
      <>
        <p className="muted count" role="status">
          {hits.length > maxHits
            ? `The newest ${maxHits} messages. Add a word to find older ones.`
            : `${hits.length} ${hits.length === 1 ? "message" : "messages"}`}
        </p>
        <ul className="hits" aria-busy={busy}>
          {hits.slice(0, maxHits).map((hit) => (
            <li key={`${hit.room} ${hit.id}`}>
              <a href={linkTo(hit)} onClick={open}>
                <Origin hit={hit} room={conversations.find(({ group }) => group === hit.room)} />
                <Passage html={hit.passage} />
              </a>
            </li>
          ))}
        </ul>
      </>
    );
  }

  return (
    <Dialog title="Search messages" className="search" onClose={onClose}>
      <input
        aria-label="Words to find"
        placeholder="Words to find"
        enterKeyHint="search"
        maxLength={200}
        value={typed}
        onChange={(event) => onType(event.target.value)}
        onFocus={(event) => event.target.select()}
      />
      {content()}
    </Dialog>
  );
}

function linkTo({ room, id, thread }: Hit): string {
  return href(thread ? { room, message: thread, thread, reply: id } : { room, message: id });
}

function Origin({ hit, room }: { hit: Hit; room: Conversation<unknown> | undefined }) {
  return (
    <span className="origin">
      <span className="grow">
        <b>{hit.assistant ? "Assistant" : hit.imported?.by ? String(hit.imported.by) : <Name user={hit.sender} />}</b>{" "}
        {hit.imported?.by && `(imported by @${hit.sender}) `}
        {room && (
          <>
            {isDirect(room) ? "in your chat with " : "in #"}
            <RoomName room={room} />
          </>
        )}
      </span>
      {hit.thread && <span className="tag">Reply</span>}
      <time dateTime={hit.sent_at}>{dateFormat.format(new Date(hit.sent_at))}</time>
    </span>
  );
}

/** Shows a result of SNIPPET as text with highlights, without Markdown's marks for bold text and code. */
function Passage({ html }: { html: string }) {
  const { body } = new DOMParser().parseFromString(html.replace(/\*\*|`/g, ""), "text/html");
  return (
    <span className="passage">
      {[...body.childNodes].map(({ nodeName, textContent }, i) =>
        nodeName === "MARK" ? <mark key={i}>{textContent}</mark> : textContent,
      )}
    </span>
  );
}
