import { useLive } from "@kalamdb/client/react";
import { X } from "lucide-react";
import { useRef } from "react";
import { useRoom } from "../rooms/RoomContext";
import { navigate } from "../route";
import { IconButton } from "../ui/IconButton";
import { Empty, Loading } from "../ui/states";
import { Composer } from "./Composer";
import { isUnsent, selectMessages, type Message } from "./sql";
import { Timeline } from "./Timeline";
import { useMessages } from "./useMessages";

interface Props {
  id: string;
  target: string | undefined;
  /** The thread's first message, if the room has loaded it. */
  inRoom: Message | undefined;
  roomIncomplete: boolean | undefined;
}

export function Thread({ id, target, inRoom, roomIncomplete }: Props) {
  const { group, position } = useRoom();
  const { rows, state, loading, error } = useLive(selectMessages(group).where("m.id", "=", id));
  // The query starts again when a temporary id becomes the real one. The composer must stay mounted meanwhile.
  const shown = useRef<Message>(undefined);
  const parent = (shown.current = inRoom ?? rows[0] ?? (loading ? shown.current : undefined));
  // An incomplete result counts no replies where the device doesn't know their number.
  const isCounted = inRoom ? !roomIncomplete : !state?.incomplete;
  const replies = useMessages(group, id, target);
  const close = () => navigate(position);
  const showLatest = () => target && navigate({ ...position, thread: id });

  return (
    <section className="pane thread" aria-label="Thread" onKeyDown={({ key }) => key === "Escape" && close()}>
      <header>
        <h2 className="grow">Thread</h2>
        <IconButton icon={X} label="Close the thread" onClick={close} />
      </header>
      {parent ? (
        <>
          <Timeline
            list={replies}
            parent={parent}
            knownEmpty={(isCounted && parent.replies === "0") || isUnsent(parent)}
            target={target}
            onLatest={showLatest}
          >
            <p className="hint">No replies yet</p>
          </Timeline>
          <Composer label="Reply" thread={id} onSend={showLatest} />
        </>
      ) : loading || error || state?.incomplete ? (
        <Loading error={error} />
      ) : (
        <Empty title="This message was deleted">Its replies were deleted with it.</Empty>
      )}
    </section>
  );
}
