import { useQuery } from "@kalamdb/client/react";
import { FileText } from "lucide-react";
import { useState } from "react";
import { url } from "./db";
import { Problem } from "./ui/Problem";

export function Attachment({ id }: { id: string }) {
  // An <img> sends no credentials, so it needs a signed link.
  const { rows: [file], error } = useQuery<{ name: string; content_type: string; link: string }>(
    "SELECT name, content_type, FILE_URL(id, 86400) AS link FROM user_files WHERE id = $1", [id]);
  const [broken, setBroken] = useState(false); // the server can't make a thumbnail of every picture
  if (!file) return <Problem error={error} />;
  const link = url.replace(/\/$/, "") + file.link;
  return file.content_type.startsWith("image/") && !broken
    ? <a className="picture" href={link} target="_blank"><img src={`${link}&w=640`} alt={file.name} onError={() => setBroken(true)} /></a>
    : <a className="file" href={link} target="_blank"><FileText /><span>{file.name}</span></a>;
}
