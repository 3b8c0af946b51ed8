import type { Conversation } from "@kalamdb/client";
import { useClient, useLive } from "@kalamdb/client/react";
import { Link } from "lucide-react";
import { useEffect, useState } from "react";
import { Avatar, Name } from "../account/Person";
import { q } from "../db";
import { href, navigate } from "../route";
import { Dialog } from "../ui/Dialog";
import { Problem } from "../ui/states";
import { useAction } from "../ui/useAction";
import { useRoom } from "./RoomContext";

interface Props {
  room: Conversation<unknown>;
  here: Set<string>;
  onClose: () => void;
}

export function MembersDialog({ room, here, onClose }: Props) {
  const { groups } = useClient();
  const { group, me, isAdmin } = useRoom();
  const { error, run } = useAction();
  const members = useLive(
    q.selectFrom("system.group_members").select(["user_id", "role"]).where("group_id", "=", group).orderBy("user_id"),
  );

  // The server lets an admin leave only if another admin stays, so the last member deletes the room.
  const alone = isAdmin && members.rows.length === 1;
  const leave = () =>
    run(async () => {
      if (!confirm(alone ? "Delete this room and all its messages?" : "Leave this room?")) return;
      await (alone ? groups.drop(group) : groups.removeMember(group, me));
      navigate({});
    });

  return (
    <Dialog title="Members" onClose={onClose}>
      {isAdmin && <InviteLink />}
      <ul className="list">
        {members.rows.map(({ user_id: user, role }) => (
          <li key={user} className="member">
            <Avatar user={user} />
            <span className="grow">
              <Name user={user} /> <span className="muted">@{user}</span>
            </span>
            {here.has(user) && <span className="here">here</span>}
            {role === "admin" ? (
              <span className="tag">Admin</span>
            ) : (
              isAdmin && (
                <span className="row">
                  <button className="link" onClick={() => run(() => groups.setMember(group, user, "admin"))}>
                    Make admin
                  </button>
                  <button className="link" onClick={() => run(() => groups.removeMember(group, user))}>
                    Remove
                  </button>
                </span>
              )
            )}
          </li>
        ))}
      </ul>
      <Problem error={error ?? members.error} />
      {room.peer ? (
        <Block user={room.peer} />
      ) : (
        <button className="danger" onClick={leave}>
          {alone ? "Delete room" : "Leave room"}
        </button>
      )}
    </Dialog>
  );
}

function InviteLink() {
  const { groups } = useClient();
  const { group } = useRoom();
  const [link, setLink] = useState<string>();
  const [copied, setCopied] = useState(false);
  const { error, run } = useAction();
  const create = () => run(async () => setLink(`${location.origin}/${href({ invite: await groups.invite(group) })}`));
  const copy = (text: string) => run(async () => navigator.clipboard.writeText(text).then(() => setCopied(true)));

  return (
    <>
      {link ? (
        <label>
          Anyone with this link can join for 7 days
          <span className="row">
            <input readOnly value={link} />
            <button className="primary" autoFocus onClick={() => copy(link)}>
              {copied ? "Copied" : "Copy"}
            </button>
          </span>
        </label>
      ) : (
        <button onClick={create}>
          <Link /> Create an invitation link
        </button>
      )}
      <Problem error={error} />
    </>
  );
}

function Block({ user }: { user: string }) {
  const { groups } = useClient();
  const [blocked, setBlocked] = useState(false);
  const { busy, error, run } = useAction();
  useEffect(() => run(async () => setBlocked((await groups.blocked()).includes(user))), [user]);
  const toggle = () =>
    run(() => (blocked ? groups.unblock(user) : groups.block(user)).then(() => setBlocked(!blocked)));

  return (
    <>
      <Problem error={error} />
      <button className="danger" disabled={busy} onClick={toggle}>
        {blocked ? "Unblock" : "Block"} @{user}
      </button>
    </>
  );
}
