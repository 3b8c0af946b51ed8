import { useOfflineClient } from "@kalamdb/client/react";
import { ImagePlus, SendHorizontal, X } from "lucide-react";
import { useEffect, useRef, useState, type ReactNode } from "react";
import { useRoom } from "../rooms/RoomContext";
import { IconButton } from "../ui/IconButton";
import { Problem } from "../ui/states";
import { imageTypes } from "../ui/useLink";
import { Editor } from "./Editor";
import { sendMessage } from "./sql";

const maxImageSize = 10 * 2 ** 20; // the image travels with the INSERT, and a request holds 16 MiB

interface Props {
  label: string;
  thread: string | null;
  onSend: () => void;
  children?: ReactNode;
}

export function Composer({ label, thread, onSend, children }: Props) {
  const { group, setTyping } = useRoom();
  const [text, setText] = useState("");
  const [image, setImage] = useState<File>();
  const [error, setError] = useState<Error>();
  const picker = useRef<HTMLInputElement>(null);
  const db = useOfflineClient();
  const isEmpty = !text.trim() && !image;

  useEffect(() => {
    setTyping(text !== "");
    const pause = setTimeout(() => setTyping(false), 4000);
    return () => {
      clearTimeout(pause);
      setTyping(false);
    };
  }, [text]);

  function attach(file: File | undefined) {
    if (!file) return;
    const fits = imageTypes.includes(file.type) && file.size <= maxImageSize;
    setImage(fits ? file : undefined);
    setError(fits ? undefined : new Error("Choose a PNG, JPEG, GIF or WebP image of up to 10 MB."));
  }

  function send() {
    if (isEmpty) return;
    // The message shows at once, and is sent when there is a network. <Status> reports a refusal.
    const upload = image && { files: { image }, preview: { image: image.name } };
    const write = db.mutate(sendMessage(group, text.trim(), thread, Boolean(image)), upload);
    write.catch(() => undefined);
    // A message that can't even be queued, such as a link to an unsent one, returns to the editor.
    write.key.catch((reason: Error) => {
      setText(text);
      setImage(image);
      setError(reason);
    });
    setText("");
    setImage(undefined);
    setError(undefined);
    onSend();
  }

  return (
    <div className="composer">
      <Problem error={error} />
      {image && (
        <p className="attachment">
          <span className="grow">{image.name}</span>
          <IconButton icon={X} label="Remove the image" onClick={() => setImage(undefined)} />
        </p>
      )}
      <div className="field">
        <IconButton icon={ImagePlus} label="Attach an image" onClick={() => picker.current?.click()} />
        <Editor
          label={label}
          placeholder={thread ? "Reply" : "Write a message"}
          value={text}
          onChange={setText}
          onSubmit={send}
          onPaste={(event) => attach(event.clipboardData.files[0])}
          autoFocus={matchMedia("(pointer: fine)").matches}
        />
        <IconButton icon={SendHorizontal} label="Send" className="primary" disabled={isEmpty} onClick={send} />
      </div>
      <input
        ref={picker}
        type="file"
        accept={imageTypes.join()}
        hidden
        onChange={({ target }) => {
          attach(target.files?.[0]);
          target.value = "";
        }}
      />
      <p className="note" role="status">
        {children}
      </p>
    </div>
  );
}
