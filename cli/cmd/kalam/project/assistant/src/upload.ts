import { db } from "./db";

const maxBytes = 5_000_000;
const maxTextBytes = 100_000;
const signatures = {
  "image/png": /^\x89PNG/,
  "image/jpeg": /^\xff\xd8\xff/,
  "image/gif": /^GIF8/,
  "image/webp": /^RIFF[^]{4}WEBP/,
  "application/pdf": /^%PDF-/,
};

/** Finds the type from the content. Browsers guess it from the name, and take a .ts file for a video. */
async function typeOf(file: File) {
  const start = String.fromCharCode(...new Uint8Array(await file.slice(0, 12).arrayBuffer()));
  for (const [type, signature] of Object.entries(signatures)) if (signature.test(start)) return type;
  const bytes = new Uint8Array(await file.slice(0, maxTextBytes).arrayBuffer());
  const utf16 = /^\xff\xfe|^\xfe\xff/.test(start);
  const binary = !utf16 && bytes.some((byte) => byte < 7); // control codes that no text has
  if (!start || binary) throw new Error("Please attach a PNG, JPEG, GIF, WebP, PDF or text file.");
  if (file.size > maxTextBytes) throw new Error("Please attach a text file of at most 100 kB.");
  try {
    new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch (cause) {
    throw new Error("Please save the text file as UTF-8.", { cause });
  }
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
