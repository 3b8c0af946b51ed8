import type { Pending } from "@kalamdb/client";
import { fileUrl } from "@kalamdb/client/kysely";
import { useProfile } from "@kalamdb/client/react";
import type { CSSProperties } from "react";
import { q } from "../db";
import type { Profiles } from "../schema";
import { useLink } from "../ui/useLink";

export type Profile = Pending<Profiles>;

/** A user's name, which follows their profile. All components share one live query for each user. */
export function Name({ user }: { user: string }) {
  return useProfile<Profile>("profiles", user).profile?.name ?? user;
}

export function Avatar({ user }: { user: string }) {
  const { profile } = useProfile<Profile>("profiles", user);
  const { url } = useLink(profile?._pending ? null : profile?.avatar, async () => {
    const rows = await q
      .selectFrom("chat/all.profiles")
      .select(({ ref }) => fileUrl(ref("avatar")).as("path"))
      .where("_owner", "=", user)
      .execute();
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
