import { db } from "./db";

const maxBytes = 5_000_000;
const signatures = {
  "image/png": /^\x89PNG/,
  "image/jpeg": /^\xff\xd8\xff/,
  "image/gif": /^GIF8/,
  "image/webp": /^RIFF[^]{4}WEBP/,
  "application/pdf": /^%PDF-/,
};

export const fileTypes = [...Object.keys(signatures), "text/plain"];

/** Finds the type from the content, because the name may be wrong. */
async function typeOf(file: File) {
  const start = String.fromCharCode(...new Uint8Array(await file.slice(0, 12).arrayBuffer()));
  for (const [type, signature] of Object.entries(signatures)) if (signature.test(start)) return type;
  if (!start || !file.type.startsWith("text/")) throw new Error("Please attach a PNG, JPEG, GIF, WebP, PDF or text file.");
  if (file.size > 100_000) throw new Error("Please attach a text file of at most 100 kB.");
  if (/^\xff\xfe|^\xfe\xff/.test(start) || /[\0\uFFFD]/.test(await file.text())) throw new Error("Please save the text file as UTF-8.");
  return "text/plain";
}

async function shrink(photo: Blob) {
  const image = await createImageBitmap(photo);
  const scale = Math.min(1, 2048 / Math.max(image.width, image.height));
  const canvas = new OffscreenCanvas(Math.ceil(image.width * scale), Math.ceil(image.height * scale));
  canvas.getContext("2d")?.drawImage(image, 0, 0, canvas.width, canvas.height);
  return canvas.convertToBlob({ type: photo.type, quality: 0.85 });
}

export async function upload(file: File) {
  let content = new Blob([file], { type: await typeOf(file) });
  if (content.size > maxBytes && content.type.startsWith("image/")) content = await shrink(content);
  if (content.size > maxBytes) throw new Error("Please attach a file of at most 5 MB.");
  return db.files.put(`${Date.now()}/${file.name}`, content);
}
