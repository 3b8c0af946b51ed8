import { useList, useLive } from "@kalamdb/client/react";
import { X } from "lucide-react";
import { useRoom } from "../rooms/RoomContext";
import { navigate } from "../route";
import { IconButton } from "../ui/IconButton";
import { Empty, Loading } from "../ui/states";
import { Composer } from "./Composer";
import { selectMessages, type Message } from "./sql";
import { Timeline } from "./Timeline";

export function Thread({ id }: { id: string }) {
  const { group } = useRoom();
  const {
    rows: [parent],
    loading,
    error,
  } = useLive<Message>(`${selectMessages} WHERE m.id = $1`, [id], { group });
  const replies = useList<Message>(`${selectMessages} WHERE m.thread = $1`, [id], { group, key: "m.id" });
  const close = () => navigate({ room: group });

  return (
    <section className="pane thread" aria-label="Thread" onKeyDown={({ key }) => key === "Escape" && close()}>
      <header>
        <h2 className="grow">Thread</h2>
        <IconButton icon={X} label="Close the thread" onClick={close} />
      </header>
      {parent ? (
        <>
          <Timeline list={replies} parent={parent} />
          <Composer label="Reply" thread={id} />
        </>
      ) : loading || error ? (
        <Loading error={error} />
      ) : (
        <Empty title="This message was deleted">Its replies were deleted with it.</Empty>
      )}
    </section>
  );
}
