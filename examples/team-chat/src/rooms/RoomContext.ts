import { createContext, use } from "react";

interface OpenRoom {
  group: string;
  me: string;
  isAdmin: boolean;
  setTyping: (typing: boolean) => void;
}

export const RoomContext = createContext<OpenRoom | undefined>(undefined);

export const useRoom = (): OpenRoom => use(RoomContext)!;
