// Notifications through Expo's relay. Browsers use push.web.ts instead.
import { useConnection } from "@kalamdb/client/react";
import * as Notifications from "expo-notifications";
import { useEffect, useState } from "react";
import { Linking, Platform } from "react-native";
import { db } from "../db";

export interface Push {
  isOn: boolean;
  turnOn(): Promise<void>;
}

/** Registers this phone for the signed-in user, and opens the room of a tapped notification. A sign-out ends the registration. */
export function usePush(openRoom: (id: string) => void): Push | undefined {
  const { connected } = useConnection();
  const [isOn, setIsOn] = useState(false);

  /** Fails until the app has an Expo project id and the server has flows.push_expo. */
  async function register() {
    const { data: token } = await Notifications.getExpoPushTokenAsync();
    await db.push.register({ kind: "expo", token });
    setIsOn(true);
  }

  async function turnOn() {
    // Android asks for permission only once the app has a channel.
    if (Platform.OS === "android") {
      await Notifications.setNotificationChannelAsync("default", { name: "Messages", importance: Notifications.AndroidImportance.HIGH });
    }
    const before = await Notifications.getPermissionsAsync();
    if (!before.granted && !before.canAskAgain) await Linking.openSettings();
    else if ((await Notifications.requestPermissionsAsync()).granted) await register();
  }

  // The token can change, so register it at each start. The chat works without it, and turnOn shows the error.
  useEffect(() => {
    if (!connected || isOn) return;
    Notifications.getPermissionsAsync()
      .then(({ granted }) => (granted ? register() : undefined))
      .catch((error: Error) => console.info(`Notifications are off: ${error.message}`));
  }, [connected]);

  // This also reports the tap that started the app.
  const tapped = Notifications.useLastNotificationResponse();
  useEffect(() => {
    const room = tapped?.notification.request.content.data?.room;
    if (typeof room !== "string") return;
    openRoom(room);
    Notifications.clearLastNotificationResponse();
  }, [tapped]);

  return { isOn, turnOn };
}
