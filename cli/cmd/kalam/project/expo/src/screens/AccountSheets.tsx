import { useAuth, useWrites } from "@kalamdb/client/react";
import { useState } from "react";
import { db } from "../db";
import { setSignOutError } from "../signOutError";
import { Button, Field } from "../ui/controls";
import { Label } from "../ui/Label";
import { Sheet } from "../ui/Sheet";
import { Problem } from "../ui/states";
import { useAction } from "../ui/useAction";

/** Works without a network too: the client then ends the login on the server later. */
const signOut = () => db.logout().catch(setSignOutError);

export function KeepAccount({ onClose }: { onClose(): void }) {
  const { run, busy, error } = useAction();
  const [email, setEmail] = useState("");
  const [password, setPassword] = useState("");
  return (
    <Sheet title="Keep your account" onClose={onClose}>
      <Label color="muted">Your rooms stay, and you can sign in on any device.</Label>
      <Field label="Email" value={email} onChangeText={setEmail} inputMode="email" autoCapitalize="none" autoComplete="email" />
      <Field label="Password" value={password} onChangeText={setPassword} secureTextEntry autoCapitalize="none" autoComplete="new-password" />
      <Button look="primary" label="Save" disabled={busy} onPress={() => run(() => db.upgrade(email.trim(), password).then(onClose))} />
      <Problem error={error} />
    </Sheet>
  );
}

export function SignOut({ onClose }: { onClose(): void }) {
  const { user } = useAuth();
  const { pending, refused, unknown } = useWrites();
  const { run, busy, error } = useAction();
  return (
    <Sheet title="Sign out?" onClose={onClose}>
      <Label color="muted">{user?.guest ? "A guest can't sign in again, so you will lose your rooms." : "Your rooms will be here when you return."}</Label>
      {pending.length + refused.length + unknown.length > 0 && <Label color="danger">What you have not sent yet will be lost.</Label>}
      <Button look="danger" label="Yes, sign out" disabled={busy} onPress={() => run(signOut)} />
      <Problem error={error} />
    </Sheet>
  );
}

export function DeleteAccount({ onClose }: { onClose(): void }) {
  const { runOnline, busy, error } = useAction();
  return (
    <Sheet title="Delete your account?" onClose={onClose}>
      <Label color="muted">
        This erases your profile, and the rooms that only you were in. Your messages in other rooms stay, without your name. It can't be undone.
      </Label>
      <Button look="danger" label="Yes, delete my account" disabled={busy} onPress={() => runOnline(() => db.deleteAccount())} />
      <Problem error={error} />
    </Sheet>
  );
}
