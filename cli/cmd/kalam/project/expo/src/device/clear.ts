import * as Notifications from "expo-notifications";
import { folderOf } from "./photo-uri";

/**
 * Removes the photos and notifications of a user who has signed out or deleted their account. The client removes
 * their login, rows and unsent writes, and calls this again at the next start if the app is ended first.
 */
export function clearDevice(user: string) {
  // Without a network, the server goes on sending until the client has reached it.
  for (const request of [Notifications.unregisterForNotificationsAsync(), Notifications.dismissAllNotificationsAsync()]) {
    request.catch((error: Error) => console.info(`Notifications were not stopped: ${error.message}`));
  }
  const folder = folderOf(user);
  if (folder.exists) folder.delete();
}
