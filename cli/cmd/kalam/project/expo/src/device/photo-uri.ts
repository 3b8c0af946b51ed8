import { Directory, Paths } from "expo-file-system";

/** The folder in the app's documents that holds the photos of unsent messages. */
const photoFolder = "unsent-photos";

export const folderOf = (user: string) => new Directory(Paths.document, photoFolder, encodeURIComponent(user));

/** Returns where an unsent photo is now. iOS moves the app's documents when the app is updated. */
export function currentUri(uri: string) {
  const start = uri.indexOf(`/${photoFolder}/`);
  return start < 0 ? uri : Paths.document.uri.replace(/\/$/, "") + uri.slice(start);
}
