import { useLive, useQuery } from "@kalamdb/client/react";
import { sql } from "kysely";
import { Search, Sparkles, SquarePen, X } from "lucide-react";
import { useEffect, useState, type MouseEvent } from "react";
import { Account } from "./Account";
import { q } from "./db";
import { useRoute } from "./route";
import { IconButton } from "./ui/IconButton";
import { Problem } from "./ui/Problem";

// No query needs a condition on the user: the server returns only their own rows.
const latestChats = q.selectFrom("chats").selectAll().orderBy("asked_at", "desc").limit(100);

const findTurns = (words: string) => q
  .selectFrom("turns")
  .innerJoin("chats", "chats.id", "turns.chat")
  .select(["turns.id", "chat", "title", "opening"])
  .select(sql<string>`SNIPPET(CONCAT(question, ' ', answer), ${`${words}*`}, 80)`.as("passage"))
  .where(sql<boolean>`MATCH (question, answer) AGAINST (${words} IN PREFIX MODE)`)
  .orderBy("turns.id", "desc")
  .limit(30);

/** On a narrow screen, this is a popover. The style sheet makes it a column on a wide one. */
export function Sidebar() {
  const [search, setSearch] = useState("");
  function closeAfterLink({ target, currentTarget }: MouseEvent<HTMLElement>) {
    if (!(target as Element).closest("a")) return;
    setSearch("");
    currentTarget.togglePopover(false);
  }
  return (
    <nav id="chats" popover="auto" aria-label="Chats" onClick={closeAfterLink}>
      <header>
        <Sparkles className="logo" />
        <h1>Assistant</h1>
        <IconButton icon={X} label="Close chats" popoverTarget="chats" />
      </header>
      <label className="search">
        <Search />
        <input type="search" aria-label="Search chats" placeholder="Search chats" value={search} onChange={(event) => setSearch(event.target.value)} />
      </label>
      <a href="#" className="new"><SquarePen /> New chat</a>
      <Chats words={search.trim()} />
      <Account />
    </nav>
  );
}

function Chats({ words }: { words: string }) {
  const { chat } = useRoute();
  const chats = useLive(latestChats);
  const found = useQuery(findTurns(words), { skip: !words, debounceMs: 200, keepPrevious: true });
  // A search is not live, so it runs again when a chat changes or a found turn is deleted.
  const ids = found.rows.map(({ id }) => id);
  const hits = useLive(q.selectFrom("turns").select("id").where("id", "in", ids), { skip: ids.length === 0 });
  const outdated = !hits.loading && hits.rows.length < ids.length;
  useEffect(found.refetch, [outdated, chats.rows]);
  const listed = chats.rows.filter(({ title }) => (title ?? "").toLowerCase().includes(words.toLowerCase()));
  return (
    <div className="list">
      <h2>{words ? "Results" : "Recent"}</h2>
      {listed.map(({ id, title, opening }) => (
        <a key={id} href={`#${id}`} aria-current={id === chat}><span>{title ?? opening}</span></a>
      ))}
      {found.rows.map((turn) => (
        <a key={turn.id} href={`#${turn.chat}/${turn.id}`}>
          <span>{turn.title ?? turn.opening}</span>
          {/* SNIPPET escapes the text, and adds only <mark>. */}
          <small dangerouslySetInnerHTML={{ __html: turn.passage }} />
        </a>
      ))}
      {!chats.loading && !found.loading && listed.length + found.rows.length === 0 && <p>{words ? "Nothing found." : "No chats yet."}</p>}
      <Problem error={chats.error ?? found.error ?? hits.error} />
    </div>
  );
}
