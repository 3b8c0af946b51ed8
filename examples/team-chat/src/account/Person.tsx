import { useClient, useProfile } from "@kalamdb/client/react";
import type { CSSProperties } from "react";
import { useLink } from "../ui/useLink";

export interface Profile {
  name: string;
  avatar: string | null;
  _pending?: boolean;
}

/** A user's name, which follows their profile. All components share one live query for each user. */
export function Name({ user }: { user: string }) {
  return useProfile<Profile>("profiles", user).profile?.name ?? user;
}

export function Avatar({ user }: { user: string }) {
  const db = useClient();
  const { profile } = useProfile<Profile>("profiles", user);
  const { url } = useLink(profile?._pending ? null : profile?.avatar, async () => {
    const { rows } = await db.query<{ path: string }>(
      "SELECT FILE_URL(avatar) AS path FROM chat.*.profiles WHERE _owner = $1",
      [user],
    );
    return `${import.meta.env.VITE_KALAM_URL ?? ""}${rows[0]?.path}&w=160`;
  });
  const name = profile?.name ?? user;
  const initials = name
    .split(/\s+/, 2)
    .map(([first]) => first)
    .join("");
  const hue = [...user].reduce((sum, letter) => (sum * 37 + letter.charCodeAt(0)) % 360, 0);
  return (
    <span className="avatar" style={{ "--hue": hue } as CSSProperties} title={name} aria-hidden>
      {url ? <img src={url} alt="" /> : initials}
    </span>
  );
}
