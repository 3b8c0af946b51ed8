import { KalamError } from "@kalamdb/client";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { saveFile } from "../lib/download";
import { accessToken, serverUrl, session } from "../lib/session";
import { ActionDialog } from "../ui/action";
import { SelectField } from "../ui/controls";

const profiles: [query: string, label: string][] = [
  ["kind=cpu&seconds=10", "Processor time, for 10 seconds"], ["kind=cpu&seconds=30", "Processor time, for 30 seconds"],
  ["kind=heap", "Memory"], ["kind=goroutine", "Goroutines"],
];

async function saveProfile(query: string): Promise<string> {
  await session().db.me(); // renews an expired token
  const token = await accessToken();
  const response = await fetch(`${serverUrl}/v1/api/profile?${query}`, { headers: token ? { Authorization: `Bearer ${token}` } : {} });
  const [name, node] = /\w+-node(\d+)\.pprof/.exec(response.headers.get("Content-Disposition") ?? "") ?? [];
  if (name) {
    saveFile(name, await response.blob());
    return `Saved the profile of node ${node} as ${name}`;
  }
  if (!response.headers.get("Content-Type")?.includes("json")) throw new Error(`no profile arrived (HTTP ${response.status}); try again`);
  const { error } = await response.json() as { error: KalamError };
  throw new KalamError(error.code, error.message);
}

export function ProfileDialog(): JSX.Element {
  const [query, setQuery] = useState(profiles[0]![0]);
  return (
    <ActionDialog title="Take a profile" verb="Download" sql={null} run={() => saveProfile(query)}>
      <p>
        A profile shows which of the server's functions use time or memory, and has no rows or statements. Open it
        with <code>go tool pprof</code>, or attach it to a bug report. It covers the node that gets this request.
      </p>
      <SelectField label="Kind" value={query} onChange={setQuery} options={profiles} />
    </ActionDialog>
  );
}
