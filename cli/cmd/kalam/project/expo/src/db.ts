import { queryBuilder } from "@kalamdb/client/kysely";
import { createOfflineClient, keyValueStore } from "@kalamdb/client/offline";
import { connectApp, secureStorage } from "@kalamdb/client/react-native";
import AsyncStorage from "@react-native-async-storage/async-storage";
import NetInfo from "@react-native-community/netinfo";
import * as SecureStore from "expo-secure-store";
import { AppState, Platform } from "react-native";
import { clearDevice } from "./device/clear";
import { currentUri } from "./device/photo-uri";
import { schema, type Schema } from "./schema";

const url = process.env.EXPO_PUBLIC_KALAM_URL;
if (!url) throw new Error("EXPO_PUBLIC_KALAM_URL is not set. Start the app with kalam dev, or set it to your server's address.");

// A phone keeps the login in its keychain, and rows and unsent writes in AsyncStorage. A browser uses the defaults.
const isPhone = Platform.OS !== "web";
const storage = isPhone
  ? { saveLogin: secureStorage(SecureStore), store: keyValueStore(AsyncStorage), resolveFileUri: currentUri, onLogout: clearDevice }
  : {};

// With strictOrder, a text does not overtake an earlier photo.
export const db = createOfflineClient({ url, namespace: "app", schema, strictOrder: true, ...storage });

// Reconnects at once when the app returns to the foreground, or the network changes.
if (isPhone) connectApp(db, { AppState, NetInfo });

/** Builds queries, which are checked against schema.ts. A room's tables are in `q.group(id)`. */
export const q = queryBuilder<Schema>(db);
