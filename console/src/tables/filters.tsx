import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { excerpt } from "../lib/format";
import { setParameter } from "../lib/router";
import { isMalformedBytes, isNumeric, numberPattern, typeClass } from "../lib/table";
import { Button, SelectField, TextField } from "../ui/controls";
import { closeDialog, Dialog } from "../ui/dialog";
import { operators, visibleColumns, type Filter, type Operator, type View } from "./query";

/** Parses the filters of a URL. They are data and never SQL, because anyone can send a link. */
export function parseFilters(json: string): Filter[] {
  try {
    return (JSON.parse(json || "[]") as Filter[]).filter(([column, operator, value]) =>
      typeof column === "string" && operators.includes(operator) && typeof value === "string");
  } catch {
    return []; // a link that was cut; the page shows that no filter applies
  }
}

function setFilters(filters: Filter[]): void {
  setParameter("filter", filters.length > 0 ? JSON.stringify(filters) : "");
}

export function FilterChips({ filters }: { filters: Filter[] }): JSX.Element | null {
  if (filters.length === 0) return null;
  return (
    <ul class="chips" aria-label="Filters">
      {filters.map(([column, operator, value], i) => (
        <li key={i}>
          <span><b>{column}</b> {operator} {excerpt(value, 40)}</span>
          <Button kind="quiet" icon="close" label={`Remove the filter on ${column}`}
            onClick={() => setFilters(filters.toSpliced(i, 1))} />
        </li>
      ))}
    </ul>
  );
}

export function FilterDialog({ view }: { view: View }): JSX.Element {
  const columns = visibleColumns(view);
  const [name, setName] = useState(columns[0]!.name);
  const [operator, setOperator] = useState<Operator>("=");
  const [value, setValue] = useState("");
  const needsValue = !operator.startsWith("is ");
  const column = columns.find((c) => c.name === name)!;
  const needsNumber = needsValue && operator !== "contains" && isNumeric(column);
  const valid = needsNumber ? numberPattern.test(value.trim()) : !needsValue || !isMalformedBytes(column, value);
  const add = (): void => {
    if (!valid) return;
    setFilters([...view.filters, [name, operator, needsValue ? value : ""]]);
    closeDialog();
  };
  return (
    <Dialog title="Filter rows" onSubmit={add} footer={
      <><Button onClick={closeDialog}>Cancel</Button><Button submit kind="primary" disabled={!valid}>Add filter</Button></>
    }>
      <div class="field-row">
        <SelectField label="Column" options={columns.map((c) => c.name)} value={name} onChange={setName} />
        <SelectField label="Condition" options={[...operators]} value={operator} onChange={(o) => setOperator(o as Operator)} />
        <TextField label="Value" placeholder={needsNumber ? "a number" : ""} disabled={!needsValue} value={value}
          hint={typeClass(column) === "bytes" ? "as 0x00FF" : undefined} onChange={setValue} />
      </div>
    </Dialog>
  );
}
