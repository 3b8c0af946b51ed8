// The theme follows the system until the user switches it.
import { readStored, writeStored } from "../lib/storage";

const { dataset } = document.documentElement;
dataset["theme"] = readStored<string>("localStorage", "theme") ?? "";

export function toggleTheme(): void {
  const system = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
  const next = (dataset["theme"] || system) === "dark" ? "light" : "dark";
  dataset["theme"] = next === system ? "" : next;
  writeStored("localStorage", "theme", dataset["theme"] || undefined);
}
