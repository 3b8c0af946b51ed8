// Photos that wait to be sent. Browsers use photos.web.ts instead.
import { File, Paths, type Directory } from "expo-file-system";
import type { ImagePickerAsset } from "expo-image-picker";
import { db } from "../db";
import { folderOf } from "./photo-uri";

export type Photo = ImagePickerAsset;

const dayMs = 24 * 60 * 60 * 1000;

let hasUnsentPhotos = false;
db.onWrites(({ pending, refused, unknown }) => {
  hasUnsentPhotos = [...pending, ...refused, ...unknown].some(({ files }) => files);
});

/**
 * A queued write holds only the photo's uri. The picker's file is in a cache that the system may clear while the
 * write waits, so this makes a copy that stays.
 */
export function storePhoto(user: string, photo: Photo) {
  const picked = new File(photo.uri);
  if (!picked.exists) throw new Error("The photo is no longer on this device. Choose it again.");
  const folder = folderOf(user);
  folder.create({ intermediates: true, idempotent: true });
  deleteSentPhotos(folder);
  const name = `${Date.now()}${Paths.extname(photo.uri)}`;
  const copy = new File(folder, name);
  picked.copySync(copy);
  return { uri: copy.uri, file: { uri: copy.uri, name, type: photo.mimeType ?? "image/jpeg" } };
}

/** Deletes the copies that are older than a day, unless a write still needs one. */
function deleteSentPhotos(folder: Directory) {
  if (hasUnsentPhotos) return;
  for (const copy of folder.list()) if (parseInt(copy.name) < Date.now() - dayMs) copy.delete();
}
