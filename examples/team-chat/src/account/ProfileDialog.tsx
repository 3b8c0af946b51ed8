import { file } from "@kalamdb/client/kysely";
import { useAuth, useMutation, useProfile, useWrites } from "@kalamdb/client/react";
import { useState, type SubmitEvent } from "react";
import { q } from "../db";
import { Dialog } from "../ui/Dialog";
import { Problem } from "../ui/states";
import { useAction } from "../ui/useAction";
import { imageTypes } from "../ui/useLink";
import { Avatar, type Profile } from "./Person";

interface Props {
  me: string;
  onEditEmail: () => void;
  onClose: () => void;
}

export function ProfileDialog({ me, onEditEmail, onClose }: Props) {
  const { user, logout } = useAuth();
  const { pending, refused, unknown } = useWrites();
  const { profile } = useProfile<Profile>("profiles", me);
  const [name, setName] = useState(profile?.name ?? me);
  const [photo, setPhoto] = useState<File>();
  const saveProfile = useMutation(
    (name: string) => {
      if (photo) return q.replaceInto("profiles").values({ id: 1, name, avatar: file("photo") });
      if (profile) return q.updateTable("profiles").set({ name }).where("id", "=", 1);
      return q.insertInto("profiles").values({ name });
    },
    photo && { files: { photo } },
  );
  const { error, run } = useAction();

  function save(event: SubmitEvent) {
    event.preventDefault();
    void saveProfile.mutate(name.trim());
    onClose();
  }

  function signOut() {
    const unsent = pending.length + refused.length + unknown.length;
    if (unsent === 0 || confirm("Some changes have not been sent yet. Sign out and lose them?")) run(logout);
  }

  return (
    <Dialog title="Your profile" onClose={onClose}>
      <form onSubmit={save}>
        <div className="row portrait">
          <Avatar user={me} />
          <span className="muted">@{me}</span>
        </div>
        <label>
          Full name
          <input
            value={name}
            onChange={(event) => setName(event.target.value)}
            required
            pattern=".*\S.*"
            maxLength={50}
          />
        </label>
        <label>
          Photo <input type="file" accept={imageTypes.join()} onChange={(event) => setPhoto(event.target.files?.[0])} />
        </label>
        <div className="row">
          <span className="grow muted">{user?.email || "No email address"}</span>
          {user?.email && !user.email_verified && <span className="tag">Not confirmed</span>}
          <button type="button" aria-label="Edit your email address" onClick={onEditEmail}>
            {user?.email ? "Edit" : "Add"}
          </button>
        </div>
        <Problem error={error} />
        <div className="row spread">
          <button type="button" className="danger" onClick={signOut}>
            Sign out
          </button>
          <button className="primary">Save</button>
        </div>
      </form>
    </Dialog>
  );
}
