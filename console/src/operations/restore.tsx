import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { useCatalog } from "../lib/catalog";
import { useDebounced } from "../lib/debounce";
import { useLoad } from "../lib/load";
import { literal, quoted } from "../lib/sqltext";
import { loadFootprint } from "../owners/data";
import { ActionDialog } from "../ui/action";
import { SelectField, TextField } from "../ui/controls";

const targets: [string, string][] = [
  ["namespace", "A namespace, as a copy under a new name"],
  ["owner", "One user or group, in place"],
  ["database", "The whole database, into an empty server"],
  ["verify", "Nothing: only test that the backup can be restored"],
];

/** `source` and `at` come from the backup and the moment that were clicked, if any. */
export function RestoreDialog({ storages, source, at }: {
  storages: string[]; source?: { scope: string; storage: string; path: string }; at?: number;
}): JSX.Element {
  const [, scopeKind, scopeName] = /^(namespace|user) (.*)$/s.exec(source?.scope ?? "") ?? [];
  const firstNamespace = useCatalog().data?.find(({ kind }) => kind !== "SYSTEM")?.namespace;
  const [target, setTarget] = useState(scopeKind === "user" ? "owner" : firstNamespace ?? scopeKind ? "namespace" : "database");
  const [storage, setStorage] = useState(source?.storage ?? storages[0]!);
  const [path, setPath] = useState(source?.path ?? "");
  const [until, setUntil] = useState(at === undefined ? "" : new Date(at).toISOString().slice(0, -1).replace("T", " "));
  const [namespace, setNamespace] = useState((scopeKind === "namespace" ? scopeName : firstNamespace) ?? "");
  const [copy, setCopy] = useState("");
  const [owner, setOwner] = useState((scopeKind === "user" && scopeName) || "");

  const id = owner.trim();
  const counted = useDebounced(id);
  const { data, error } = useLoad(async (signal) => (counted ? loadFootprint({ id: counted }, signal) : undefined), [counted]);
  const effect = target !== "owner" || !id ? undefined : counted !== id ? {} : {
    error,
    data: data && `This replaces the current ${data} of ${id} with those of the backup. ` +
      "The current data is saved as an export first. Nobody else's rows change.",
  };
  const original = namespace.trim();
  const copyName = copy.trim() || `${original}_restored`;
  const wholeBackup = scopeKind === "user" ? `USER ${literal(scopeName!)}` : scopeKind ? `NAMESPACE ${quoted(scopeName!)}` : "DATABASE";
  const subject = {
    namespace: original && `NAMESPACE ${quoted(original)}${copyName === original ? "" : ` AS ${quoted(copyName)}`}`,
    owner: id && `USER ${literal(id)}`,
    database: "DATABASE",
    verify: wholeBackup,
  }[target];
  // Without PATH, the server refuses the default path if another one has a newer backup.
  const sql = `RESTORE ${subject}\nFROM STORAGE ${literal(storage)}${path.trim() && ` PATH ${literal(path.trim())}`}` +
    `${until.trim() && `\nUNTIL ${literal(until.trim())}`}${target === "verify" ? " VERIFY ONLY" : ""}`;

  return (
    <ActionDialog title="Restore" verb={target === "verify" ? "Test" : "Restore"} sql={subject ? sql : undefined} effect={effect}>
      <SelectField label="What to restore" options={targets} value={target} onChange={setTarget} />
      {target === "owner" && <TextField label="User or group id" value={owner} onChange={setOwner} />}
      {target === "namespace" && (
        <div class="field-row">
          <TextField label="Namespace" value={namespace} onChange={setNamespace} />
          <TextField label="Name of the copy" placeholder={copyName} value={copy} onChange={setCopy} />
        </div>
      )}
      <TextField label="Moment" hint="in UTC" placeholder="the latest" value={until} onChange={setUntil} />
      <div class="field-row">
        <SelectField label="Storage" options={[...new Set([...storages, storage])]} value={storage} onChange={setStorage} />
        <TextField label="Path" placeholder="backups" value={path} onChange={setPath} />
      </div>
    </ActionDialog>
  );
}
