import { useClient } from "@kalamdb/client/react";
import { Image, ImageOff } from "lucide-react";
import { useState } from "react";
import { useRoom } from "../rooms/RoomContext";
import { useLink } from "../ui/useLink";

export function Picture({ file, unsent }: { file: string; unsent: boolean }) {
  const db = useClient();
  const { group } = useRoom();
  const { url, error } = useLink(unsent ? null : file, () => db.files("chat", { group }).url(file));
  const [brokenUrl, setBrokenUrl] = useState<string>();

  if (error || (url && url === brokenUrl))
    return (
      <div className="picture missing">
        <ImageOff /> This image can't be shown
      </div>
    );
  if (!url)
    return (
      <div className="picture missing">
        <Image /> Image
      </div>
    );
  return (
    <a className="picture" href={url} target="_blank" rel="noreferrer">
      <img src={`${url}&w=640`} alt="Attached image" onError={() => setBrokenUrl(url)} />
    </a>
  );
}
