import { useClient } from "@kalamdb/client/react";
import { useEffect, useState } from "react";
import { Avatar } from "../account/Person";
import { navigate } from "../route";
import { Dialog } from "../ui/Dialog";
import { Problem } from "../ui/states";
import { useAction } from "../ui/useAction";

const findPeople = `SELECT _owner AS id, name FROM chat.*.profiles
  WHERE _owner <> CURRENT_USER() AND (name ILIKE $1 OR _owner ILIKE $1) ORDER BY name LIMIT 8`;

export function PeopleDialog({ onClose }: { onClose: () => void }) {
  const db = useClient();
  const [search, setSearch] = useState("");
  const [people, setPeople] = useState<{ id: string; name: string }[]>();
  const { error, run } = useAction();

  useEffect(() => {
    let current = true;
    run(async () => {
      const { rows } = await db.query<{ id: string; name: string }>(findPeople, [`%${search.trim()}%`]);
      if (current) setPeople(rows);
    });
    return () => {
      current = false;
    };
  }, [search]);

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
      <Problem error={error} />
      {people?.length === 0 && <p className="muted">Nobody has that name.</p>}
      <ul className="list">
        {people?.map(({ id, name }) => (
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
