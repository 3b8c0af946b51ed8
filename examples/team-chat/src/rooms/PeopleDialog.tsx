import { useClient, useQuery } from "@kalamdb/client/react";
import { useState } from "react";
import { Avatar } from "../account/Person";
import { q } from "../db";
import { navigate } from "../route";
import { Dialog } from "../ui/Dialog";
import { Problem } from "../ui/states";
import { useAction } from "../ui/useAction";

const findPeople = (pattern: string) =>
  q
    .selectFrom("chat/all.profiles")
    .select(["_owner as id", "name"])
    .where("_owner", "<>", q.fn<string>("current_user"))
    .where((e) => e("name", "ilike", pattern).or("_owner", "ilike", pattern))
    .orderBy("name")
    .limit(8);

export function PeopleDialog({ onClose }: { onClose: () => void }) {
  const db = useClient();
  const [search, setSearch] = useState("");
  const people = useQuery(findPeople(`%${search.trim()}%`), { keepPrevious: true });
  const { error, run } = useAction();

  const writeTo = (user: string) =>
    run(async () => {
      navigate({ room: await db.groups.openDirect(user) });
      onClose();
    });

  return (
    <Dialog title="Write to someone" onClose={onClose}>
      <input
        aria-label="Search people"
        placeholder="Search people"
        onChange={(event) => setSearch(event.target.value)}
      />
      <Problem error={error ?? people.error} />
      {!people.loading && !people.error && people.rows.length === 0 && <p className="muted">Nobody has that name.</p>}
      <ul className="list">
        {people.rows.map(({ id, name }) => (
          <li key={id}>
            <Avatar user={id} />
            <span className="grow">
              {name} <span className="muted">@{id}</span>
            </span>
            <button aria-label={`Message ${name}`} onClick={() => writeTo(id)}>
              Message
            </button>
          </li>
        ))}
      </ul>
    </Dialog>
  );
}
