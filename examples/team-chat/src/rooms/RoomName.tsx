import type { Conversation } from "@kalamdb/client";
import { Name } from "../account/Person";

export const isDirect = (room: Conversation<unknown>): boolean => room.group.startsWith("direct:");

export function RoomName({ room }: { room: Conversation<unknown> }) {
  if (room.peer) return <Name user={room.peer} />;
  return room.name ?? (isDirect(room) ? "Former teammate" : "Untitled");
}
