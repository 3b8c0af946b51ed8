import { useAuth } from "@kalamdb/client/react";
import { useEffect, useState } from "react";
import { db } from "./db";

const prefix = "drafts of ";

db.onAuth((user) => {
  for (const key of Object.keys(sessionStorage)) if (key.startsWith(prefix) && key !== prefix + user?.id) sessionStorage.removeItem(key);
});

/** Keeps an unsent question for each chat. Its text survives a reload, until the user signs out or closes the tab. */
export function useDraft(chat: string) {
  const key = prefix + useAuth().user?.id;
  const [texts, setTexts] = useState<Record<string, string>>(() => JSON.parse(sessionStorage.getItem(key) ?? "{}"));
  const [files, setFiles] = useState<Record<string, File | undefined>>({});
  useEffect(() => {
    try {
      sessionStorage.setItem(key, JSON.stringify(texts));
    } catch (error) { // they exceed the browser's quota of some megabytes
      console.warn("The latest drafts won't survive a reload.", error);
    }
  }, [key, texts]);
  useEffect(() => {
    // A file does not survive a reload, so the browser asks first.
    const ask = (event: Event) => Object.values(files).some(Boolean) && event.preventDefault();
    addEventListener("beforeunload", ask);
    return () => removeEventListener("beforeunload", ask);
  }, [files]);
  return {
    text: texts[chat] ?? "",
    file: files[chat],
    setText: (text: string) => setTexts((all) => ({ ...all, [chat]: text })),
    putBack: (text: string) => setTexts((all) => ({ ...all, [chat]: text + (all[chat] ?? "") })),
    setFile: (file?: File) => setFiles((all) => ({ ...all, [chat]: file })),
  };
}
