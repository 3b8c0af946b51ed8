import { useMutation } from "@kalamdb/client/react";
import { q } from "../db";
import { useRoom } from "../rooms/RoomContext";
import type { Message } from "./sql";

interface Props {
  message: Message;
  mine: string[];
}

const choices = ["👍", "❤️", "😂", "🎉", "✅"];

function useToggle({ message, mine }: Props): (emoji: string) => void {
  const { group, me } = useRoom();
  const toggle = useMutation((emoji: string) => {
    const room = q.group(group);
    if (!mine.includes(emoji)) return room.replaceInto("reactions").values({ message: message.id, emoji });
    return room.deleteFrom("reactions").where("message", "=", message.id).where("emoji", "=", emoji).where("who", "=", me);
  });
  return (emoji) => void toggle.mutate(emoji);
}

export function ReactionPicker(props: Props) {
  const toggle = useToggle(props);
  return choices.map((emoji) => (
    <button key={emoji} className="icon" aria-label={`React with ${emoji}`} onClick={() => toggle(emoji)}>
      {emoji}
    </button>
  ));
}

export function Reactions({ message, mine }: Props) {
  const { me } = useRoom();
  const toggle = useToggle({ message, mine });
  const all = [
    ...(message.reactions ?? []).filter(({ who }) => who !== me),
    ...mine.map((emoji) => ({ emoji, who: me })),
  ];
  return (
    <div className="reactions">
      {choices.map((emoji) => {
        const users = all.filter((reaction) => reaction.emoji === emoji).map(({ who }) => `@${who}`);
        return (
          users.length > 0 && (
            <button
              key={emoji}
              aria-pressed={mine.includes(emoji)}
              title={users.join(", ")}
              onClick={() => toggle(emoji)}
            >
              {emoji} {users.length}
            </button>
          )
        );
      })}
    </div>
  );
}
