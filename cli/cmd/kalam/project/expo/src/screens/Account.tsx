import { useAuth, useLive, useMutation, useProfile } from "@kalamdb/client/react";
import { useState } from "react";
import { ScrollView, StyleSheet, View } from "react-native";
import { q } from "../db";
import type { Push } from "../device/push";
import type { Profiles } from "../schema";
import { Avatar } from "../ui/Avatar";
import { Button, Header } from "../ui/controls";
import { Label } from "../ui/Label";
import { Problem } from "../ui/states";
import { useAction } from "../ui/useAction";
import { DeleteAccount, KeepAccount, SignOut } from "./AccountSheets";

export function Account({ me, name, push, onBack }: { me: string; name: string | undefined; push: Push | undefined; onBack(): void }) {
  const { user } = useAuth();
  const blocks = useLive(q.selectFrom("blocks").select("user_id"));
  const { run, busy, error } = useAction();
  const [sheet, setSheet] = useState<"keep" | "sign out" | "delete">();
  const close = () => setSheet(undefined);
  return (
    <>
      <Header title="Your account" onBack={onBack} />
      <ScrollView contentContainerStyle={styles.page}>
        <View style={styles.profile}>
          <Avatar id={me} name={name} size={80} />
          <Label kind="heading" style={{ marginTop: 10 }}>{name}</Label>
          <Label color="muted">{user?.guest ? "Guest" : user?.email || me}</Label>
        </View>
        {user?.guest && <Button look="primary" label="Keep your account" onPress={() => setSheet("keep")} />}
        {push && <Button label={push.isOn ? "Notifications are on" : "Turn on notifications"} disabled={busy || push.isOn} onPress={() => run(push.turnOn)} />}
        <Problem error={error ?? blocks.error} />
        <Label kind="strong" accessibilityRole="header" style={{ marginTop: 12 }}>Blocked people</Label>
        {blocks.rows.map(({ user_id }) => <BlockedPerson key={user_id} user={user_id} />)}
        <Label kind="small" style={{ flexGrow: 1 }}>Tap a message to block its sender. You won't see their messages, or be notified of them.</Label>
        <Button label="Sign out" onPress={() => setSheet("sign out")} />
        <Button look="danger" label="Delete account" onPress={() => setSheet("delete")} />
      </ScrollView>
      {sheet === "keep" && <KeepAccount onClose={close} />}
      {sheet === "sign out" && <SignOut onClose={close} />}
      {sheet === "delete" && <DeleteAccount onClose={close} />}
    </>
  );
}

function BlockedPerson({ user }: { user: string }) {
  const name = useProfile<Profiles>("profiles", user).profile?.name ?? "Someone";
  const unblock = useMutation(() => q.deleteFrom("blocks").where("user_id", "=", user));
  return (
    <View style={styles.person}>
      <Avatar id={user} name={name} size={36} />
      <Label numberOfLines={1} style={{ flex: 1 }}>{name}</Label>
      <Button look="link" label="Unblock" onPress={() => unblock.mutate()} />
    </View>
  );
}

const styles = StyleSheet.create({
  page: { flexGrow: 1, gap: 12, padding: 20 },
  profile: { alignItems: "center", paddingVertical: 12 },
  person: { flexDirection: "row", alignItems: "center", gap: 12, marginRight: -16 },
});
