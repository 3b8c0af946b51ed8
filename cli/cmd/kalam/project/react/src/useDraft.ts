import { useAuth } from "@kalamdb/client/react";
import { useState } from "react";
import { db } from "./db";

const prefix = "draft of ";

db.onAuth((user) => {
  if (!user) for (const key of Object.keys(sessionStorage)) if (key.startsWith(prefix)) sessionStorage.removeItem(key);
});

/** Keeps a text that survives a reload, until the user signs out or closes the tab. */
export function useDraft(name: string) {
  const key = `${prefix}${useAuth().user?.id}: ${name}`;
  const [text, setText] = useState(() => sessionStorage.getItem(key) ?? "");
  function save(next: string) {
    setText(next);
    sessionStorage.setItem(key, next);
  }
  return [text, save] as const;
}
