import { useConnection } from "@kalamdb/client/react";
import { useEffect, useState } from "react";

// An <img> sends no credentials, so it needs a signed link. Each call makes a different link that lasts
// an hour, so reuse it for a while, or the browser would download the same image again and again.
const links = new Map<string, Promise<string>>();

function cachedLink(file: string, create: () => Promise<string>): Promise<string> {
  if (!links.has(file)) {
    links.set(
      file,
      create().catch((error) => {
        links.delete(file);
        throw error;
      }),
    );
    setTimeout(() => links.delete(file), 30 * 60_000);
  }
  return links.get(file)!;
}

/** Returns the link that `create` makes for a file, as soon as there is a connection. */
export function useLink(
  file: string | null | undefined,
  create: () => Promise<string>,
): { url?: string; error?: Error } {
  const { connected } = useConnection();
  const [result, setResult] = useState<{ file: string; url?: string; error?: Error }>();
  useEffect(() => {
    if (!file || !(connected || links.has(file))) return;
    let current = true;
    cachedLink(file, create).then(
      (url) => current && setResult({ file, url }),
      (error) => current && setResult({ file, error }),
    );
    return () => {
      current = false;
    };
  }, [file, connected]);
  return result && result.file === file ? result : {};
}

/** The formats that the server makes thumbnails of. */
export const imageTypes = ["image/png", "image/jpeg", "image/gif", "image/webp"];
