import type { Group } from "@kalamdb/client";
import { useClient } from "@kalamdb/client/react";
import { Hash } from "lucide-react";
import { useEffect, useState } from "react";
import { navigate } from "../route";
import { Dialog } from "../ui/Dialog";
import { Problem } from "../ui/states";
import { useAction } from "../ui/useAction";

export function RoomsDialog({ onClose }: { onClose: () => void }) {
  const { groups } = useClient();
  const [openRooms, setOpenRooms] = useState<Group[]>([]);
  const { busy, error, run, submit } = useAction();
  useEffect(() => run(async () => setOpenRooms((await groups.listOpen()).filter(({ role }) => !role))), []);

  function enter(room: string) {
    navigate({ room });
    onClose();
  }

  const create = submit(async (field) => {
    const room = await groups.create({ name: field("name").trim() });
    if (field("open") === "on") await groups.setOpen(room, true);
    enter(room);
  });

  return (
    <Dialog title="Add a room" onClose={onClose}>
      <form onSubmit={create}>
        <label>
          Name <input name="name" required pattern=".*\S.*" maxLength={60} autoComplete="off" placeholder="design" />
        </label>
        <div className="row spread">
          <label className="row">
            <input name="open" type="checkbox" /> Anyone can join
          </label>
          <button className="primary" disabled={busy}>
            Create room
          </button>
        </div>
      </form>
      <Problem error={error} />
      {openRooms.length > 0 && <h3>Open rooms</h3>}
      <ul className="list">
        {openRooms.map(({ id, name, members }) => (
          <li key={id}>
            <Hash />
            <span className="grow">
              {name} <span className="muted">· {members} joined</span>
            </span>
            <button
              aria-label={`Join ${name}`}
              disabled={busy}
              onClick={() => run(() => groups.join(id).then(() => enter(id)))}
            >
              Join
            </button>
          </li>
        ))}
      </ul>
    </Dialog>
  );
}
