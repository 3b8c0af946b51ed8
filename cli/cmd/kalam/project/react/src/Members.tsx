import { useLive } from "@kalamdb/client/react";
import { useState } from "react";
import { db, q } from "./db";
import { Problem } from "./Problem";
import { linkTo } from "./route";
import { useAction } from "./useAction";

export function Members({ group, canInvite }: { group: string; canInvite: boolean }) {
  const members = useLive(q.selectFrom("system.group_members").select(["user_id", "role"]).where("group_id", "=", group).orderBy("user_id"));
  const { run, busy, error } = useAction();
  const [link, setLink] = useState<string>();
  const invite = async () => setLink(linkTo({ invite: await db.groups.invite(group, { role: "writer", expires: "7d", uses: 1 }) }));
  return (
    <>
      <div className="row">
        <ul className="members" aria-label="Members">
          {members.rows.map(({ user_id, role }) => <li key={user_id}>{user_id} <span className="muted">{role}</span></li>)}
        </ul>
        {canInvite && <button disabled={busy} onClick={() => run(invite)}>Invite</button>}
      </div>
      {link && (
        <label className="muted">
          Send this link to one person. It works for a week.
          <input readOnly value={link} onFocus={(e) => e.target.select()} />
        </label>
      )}
      <Problem error={error ?? members.error} />
    </>
  );
}
