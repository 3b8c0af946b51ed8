import { useConnection, useLive } from "@kalamdb/client/react";
import { ListChecks, Menu, Pencil, Trash2 } from "lucide-react";
import { useState } from "react";
import { forget, q } from "./db";
import { Dialog } from "./ui/Dialog";
import { IconButton } from "./ui/IconButton";

export function Header({ chat, busy }: { chat: string; busy: boolean }) {
  const { rows: [row], loading, error } = useLive(q.selectFrom("chats").selectAll().where("id", "=", chat), { skip: !chat });
  const connection = useConnection();
  const [dialog, setDialog] = useState<"rename" | "delete">();
  const close = () => setDialog(undefined);
  const rename = (title: string) => q.updateTable("chats").set({ title: title.trim() || null }).where("id", "=", chat).execute();
  async function remove() {
    await forget("chat", chat);
    location.hash = "";
  }
  return (
    <header>
      <IconButton icon={Menu} label="Chats" popoverTarget="chats" />
      <h2>{row?.title ?? row?.opening ?? (loading || "New chat")}</h2>
      <small role="status">{connection.error ? "Reconnecting…" : error?.message}</small>
      {row && <IconButton icon={Pencil} label="Rename chat" onClick={() => setDialog("rename")} />}
      {row && <IconButton icon={Trash2} label="Delete chat" disabled={busy} onClick={() => setDialog("delete")} />}
      <IconButton icon={ListChecks} label="Notes" popoverTarget="notes" />
      {dialog === "rename" && (
        <Dialog title="Rename this chat" action="Save" onSubmit={(field) => rename(field("title"))} onClose={close}>
          <input name="title" aria-label="Title" maxLength={80} defaultValue={row?.title ?? ""} placeholder={row?.opening ?? ""} />
        </Dialog>
      )}
      {dialog === "delete" && (
        <Dialog title="Delete this chat?" action="Delete" onSubmit={remove} onClose={close}>
          <p>The assistant forgets its questions, answers and files. Your notes stay.</p>
        </Dialog>
      )}
    </header>
  );
}
