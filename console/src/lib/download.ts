/** Saves a file in the browser's downloads. */
export function saveFile(name: string, content: Blob): void {
  const link = document.createElement("a");
  // Without a type that the browser renders, the URL can't become a page of our origin.
  link.href = URL.createObjectURL(new Blob([content], { type: "application/octet-stream" }));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}
