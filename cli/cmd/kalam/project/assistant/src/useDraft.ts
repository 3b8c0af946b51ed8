import { useAuth } from "@kalamdb/client/react";
import { useEffect, useState } from "react";

/** Keeps an unsent question for each chat. Its text survives a reload, until the tab is closed. */
export function useDraft(chat: string) {
  const key = `drafts of ${useAuth().user?.id}`;
  const [texts, setTexts] = useState<Record<string, string>>(() => JSON.parse(sessionStorage.getItem(key) ?? "{}"));
  const [files, setFiles] = useState<Record<string, File | undefined>>({});
  useEffect(() => {
    sessionStorage.setItem(key, JSON.stringify(texts, (_, text) => (typeof text === "string" ? text.slice(0, 10_000) : text)));
    return () => sessionStorage.removeItem(key); // at sign-out, but not at a reload
  }, [key, texts]);
  return {
    text: texts[chat] ?? "",
    file: files[chat],
    setText: (text: string) => setTexts((all) => ({ ...all, [chat]: text })),
    putBack: (text: string) => setTexts((all) => ({ ...all, [chat]: text + (all[chat] ?? "") })),
    setFile: (file?: File) => setFiles((all) => ({ ...all, [chat]: file })),
  };
}
