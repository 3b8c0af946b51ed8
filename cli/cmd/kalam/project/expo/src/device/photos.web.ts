// In a browser, the client stores a queued write's file itself.
import type { Photo } from "./photos";

export const storePhoto = (_user: string, photo: Photo) => ({ uri: photo.uri, file: photo.file });
