import { useAuth, useLive } from "@kalamdb/client/react";
import { LogOut, UserRound } from "lucide-react";
import { useState } from "react";
import { q } from "./db";
import { Dialog } from "./ui/Dialog";
import { IconButton } from "./ui/IconButton";
import { Problem } from "./ui/Problem";
import { useAction } from "./ui/useAction";

export function Account() {
  const { user, logout } = useAuth();
  const { rows: [wallet], error } = useLive(q.selectFrom("wallet").select(["id", "credits"]));
  const [dialog, setDialog] = useState<"keep" | "sign in">();
  const signOut = useAction();
  return (
    <div className="account">
      <UserRound className="logo" />
      <div><b>{user?.email || "Guest"}</b>{wallet && <small>Credits: {wallet.credits}</small>}</div>
      {user?.guest ? (
        <div className="buttons">
          <button className="primary" onClick={() => setDialog("keep")}>Keep account</button>
          <button className="secondary" onClick={() => setDialog("sign in")}>Sign in</button>
        </div>
      ) : <IconButton icon={LogOut} label="Sign out" onClick={() => signOut.run(logout)} />}
      <Problem error={error ?? signOut.error} />
      {dialog && <Credentials keep={dialog === "keep"} onClose={() => setDialog(undefined)} />}
    </div>
  );
}

function Credentials({ keep, onClose }: { keep: boolean; onClose: () => void }) {
  const { upgrade, login } = useAuth();
  return (
    <Dialog
      title={keep ? "Keep your account" : "Sign in"}
      action="Continue"
      onSubmit={(field) => (keep ? upgrade : login)(field("email"), field("password"))}
      onClose={onClose}
    >
      <p>{keep ? "Your chats, notes and credits stay, and you can sign in on any device." : "You will lose the chats and notes that you made as a guest."}</p>
      <label>Email <input name="email" type="email" required autoComplete="username" /></label>
      <label>Password <input name="password" type="password" required minLength={8} autoComplete={keep ? "new-password" : "current-password"} /></label>
    </Dialog>
  );
}
