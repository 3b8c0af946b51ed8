import { useQuery } from "@kalamdb/client/react";
import { FileText } from "lucide-react";
import { db, url } from "./db";
import { Problem } from "./ui/Problem";

export const fileTypes = ["image/png", "image/jpeg", "image/gif", "image/webp", "application/pdf"];

export async function upload(file: File) {
  if (!fileTypes.includes(file.type)) throw new Error("Please attach a PNG, JPEG, GIF, WebP or PDF file.");
  if (file.size > 5_000_000) throw new Error("Please attach a file of at most 5 MB.");
  return db.files.put(`${Date.now()}/${file.name}`, file);
}

export function Attachment({ id }: { id: string }) {
  // An <img> sends no credentials, so it needs a signed link.
  const { rows: [file], error } = useQuery<{ name: string; content_type: string; link: string }>(
    "SELECT name, content_type, FILE_URL(id, 86400) AS link FROM user_files WHERE id = $1", [id]);
  if (!file) return <Problem error={error} />;
  const link = url.replace(/\/$/, "") + file.link;
  return file.content_type.startsWith("image/")
    ? <a className="picture" href={link} target="_blank"><img src={`${link}&w=640`} alt={file.name} /></a>
    : <a className="file" href={link} target="_blank"><FileText /><span>{file.name}</span></a>;
}
