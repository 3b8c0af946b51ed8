import type { Frame, Json, WireRow } from "./wire.js";

/** The column that says whose a row is, where a query reads the rows of all groups. */
export const ownerColumn = "_owner";

/**
 * How far a live query was told, and so where it goes on after a lost connection.
 *
 * The seq of a commit orders all changes of one owner, and is the cursor of a query over one. A query
 * over all groups has a text that the server makes, which may lag behind what was told: the seq
 * of the last commit of each group says which changes come again.
 */
export class Place {
  /** The last seq of each group, where all groups are followed. */
  groups: Map<string, string> | undefined;

  constructor(private at: string | undefined) {
    if (at !== undefined && !/^\d+$/.test(at)) this.groups = new Map();
  }

  /** Undefined while only a new snapshot can follow. */
  get cursor(): string | undefined {
    return this.at;
  }

  /** The options of a subscription that goes on here. */
  get options(): Record<string, Json> {
    if (this.at === undefined) return {};
    return this.groups ? { cursor: this.at } : { from: this.at };
  }

  /** Forgets all that was told. */
  clear(): void {
    this.at = undefined;
    this.groups?.clear();
  }

  /** Goes to the cursor that a message has, or the seq where it has none. */
  reach(cursor: string | undefined, seq?: string): void {
    if (cursor !== undefined) {
      this.groups ??= new Map();
      this.at = cursor;
    } else if (this.groups || later(seq, this.at)) {
      this.groups = undefined; // it was the cursor of another query
      this.at = seq;
    }
  }

  /** Reports whether a change was told already. */
  passed(f: Frame): boolean {
    const seq = f.seq ?? "0";
    if (!this.groups) return this.at !== undefined && !later(seq, this.at);
    return seq !== "0" && leftGroup(f) === undefined && !later(seq, this.groups.get(ownerOf(f)));
  }

  /** Notes that the commit which ends with a change was told. */
  told(f: Frame): void {
    if (!this.groups) {
      this.at = f.seq;
      return;
    }
    const left = leftGroup(f);
    if (left !== undefined) {
      this.groups.delete(left);
      this.at = undefined; // the server would not tell again what the group had; a cursor follows
    } else if (later(f.seq, this.groups.get(ownerOf(f)))) this.groups.set(ownerOf(f), f.seq!);
  }
}

/** Returns the group of which all rows go with a change. */
export function leftGroup(f: Frame): string | undefined {
  const [old] = f.old_values ?? [];
  return f.reason === "leave" && old && Object.keys(old).join() === ownerColumn ? ownerOf(f) : undefined;
}

function ownerOf(f: Frame): string {
  const row: WireRow | undefined = f.old_values?.[0] ?? f.rows?.[0];
  return String(row?.[ownerColumn]);
}

/** Reports whether seq a, of decimal digits, is behind b. */
function later(a = "", b = ""): boolean {
  return a.length === b.length ? a > b : a.length > b.length;
}
