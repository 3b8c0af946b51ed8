import Messages from "../page";
import { PlainProvider } from "./provider";

export default function Page() {
  return <PlainProvider><Messages /></PlainProvider>;
}
