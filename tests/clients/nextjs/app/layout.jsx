import { Account } from "./account";
import { Provider } from "./provider";

export const metadata = { icons: "data:," };

export default function Layout({ children }) {
  return <html lang="en"><body><Provider><Account /><main>{children}</main></Provider></body></html>;
}
