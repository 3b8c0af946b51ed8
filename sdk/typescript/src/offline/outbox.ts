import { asError, KalamError } from "../errors.js";
import { newID } from "../ids.js";
import { Listeners } from "../listeners.js";
import { warn } from "../warn.js";
import type { Json } from "../wire.js";
import type { Store, StoreChange } from "./store.js";
import { QueuedWrite, writeOf, type Outcome, type RefusedWrite, type StoredWrite, type Writes } from "./write.js";

const maxPending = 10_000;
const maxRefused = 100;
const maxRealKeys = 10_000;
/** How long the outcome of an applied write stays in the store, for other tabs and later writes. */
const outcomeLifeMs = 3_600_000;

/** What a tab tells the others. */
export type OutboxMessage = { type: "stored" | "dismissed" } | { type: "ended"; id: string; outcome: Outcome };

interface Device {
  id: string;
  number: number;
}

type Ended = Outcome & { at: number; write?: StoredWrite };

/**
 * One user's unsent writes. The store has the truth, which all tabs share, and this has a copy.
 * Writes get their numbers in the transaction that stores them, and a tab learns a number only by
 * reading the store in order. So a tab that knows a write also knows all earlier ones.
 */
export class Outbox {
  /** In order. Those that are not stored yet come last. */
  pending: QueuedWrite[] = [];
  /** Gets each write that was added or has ended, or nothing if only errors or the refused ones have changed. */
  readonly changes = new Listeners<[QueuedWrite?]>();
  /** The real keys of recent inserts, by their temporary ones. */
  readonly realKeys = new Map<string, Json>();
  readonly loaded: Promise<void>;

  private refused: RefusedWrite[] = [];
  private readonly byID = new Map<string, QueuedWrite>();
  private lastKey: string | undefined;
  private reading: Promise<void> | undefined;
  private stale = false;
  private cleanedAt = 0;

  constructor(
    private readonly store: Store,
    private readonly user: string,
    private readonly tell: (message: OutboxMessage) => void,
  ) {
    this.loaded = Promise.all([this.readNew(), this.readRefused()]).then(() => undefined);
  }

  get writes(): Writes {
    return { pending: this.pending.map(({ record, failure }) => (failure ? { ...record, error: failure } : record)), refused: this.refused };
  }

  /** Records why a write has to be sent again. */
  noteFailure(write: QueuedWrite, error: KalamError): void {
    write.failure = error;
    this.changes.emit();
  }

  /** Shows a write at once, and resolves when it is stored. */
  async add(write: QueuedWrite): Promise<void> {
    if (this.pending.length >= maxPending) {
      throw new KalamError("RATE_LIMIT_EXCEEDED", `${maxPending} writes are waiting to be sent; try again when there is a network`);
    }
    this.show(write);
    try {
      await this.store.update("device", (value) => {
        const device = value as Device | undefined ?? { id: newID(), number: 0 };
        // With the time, numbers still increase if the device loses its last transactions.
        const number = Math.max(device.number + 1, Date.now() * 1000);
        const requestId = `kalam-seq:${device.id}.${hash(write.lane)}:${number}`;
        return [["device", { ...device, number }], [outboxKey(number), { ...write.record, number, requestId }]];
      });
    } catch (thrown) {
      const error = thrown instanceof KalamError ? thrown : new KalamError("STORAGE_UNAVAILABLE",
        `the write was not sent, because it can't be stored on this device: ${asError(thrown).message}`, { cause: thrown });
      this.ended(write.record.id, { error: describe(error) });
      throw error;
    }
    this.tell({ type: "stored" });
    void this.readNew();
  }

  /** Reports whether a write is still to be sent. If another tab has ended it, this one does too. */
  async isOpen({ record }: QueuedWrite): Promise<boolean> {
    if (await this.store.get(outboxKey(record.number!))) return true;
    this.ended(record.id, await this.outcomeOf(record.id) ?? { error: describe(new KalamError("CANCELLED",
      "the write is no longer in this device's store, so its result is unknown; check whether it was applied")) });
    return false;
  }

  /** Removes a write that the server has answered, unless another tab was faster. */
  async finish(write: QueuedWrite, outcome: Outcome): Promise<void> {
    const { record } = write;
    const key = outboxKey(record.number!);
    const { error, seq, keys } = outcome;
    const at = Date.now();
    let first = false;
    await this.store.update(key, (value) => {
      first = value !== undefined;
      const kept: StoreChange = error ? [`refused/${record.id}`, { error, at, write: record }] : [`applied/${record.id}`, { seq, keys, at }];
      return first ? [kept, [key, undefined]] : [];
    });
    if (!first) return void await this.isOpen(write);
    this.tell({ type: "ended", id: record.id, outcome });
    this.ended(record.id, outcome);
    if (this.pending.length === 0 && at - this.cleanedAt > outcomeLifeMs) void this.forgetOutcomes();
  }

  /** Reports whether the insert that a temporary key belongs to is pending. */
  isPending(temporaryKey: string): boolean {
    return this.byID.has(writeOf(temporaryKey));
  }

  /** Returns the real key for a temporary one, if its insert was applied and has returned it. */
  async realKey(temporaryKey: string): Promise<Json | undefined> {
    return this.realKeys.get(temporaryKey) ?? (await this.outcomeOf(writeOf(temporaryKey)))?.keys?.[temporaryKey];
  }

  async dismiss(id: string): Promise<void> {
    await this.store.update(`refused/${id}`, () => [[`refused/${id}`, undefined]]);
    this.tell({ type: "dismissed" });
    await this.readRefused();
  }

  receive(message: OutboxMessage): void {
    if (message.type === "ended") this.ended(message.id, message.outcome);
    else void (message.type === "stored" ? this.readNew() : this.readRefused());
  }

  /** Reads the writes that were stored since the last call. */
  readNew(): Promise<void> {
    this.stale = true;
    return this.reading ??= (async () => {
      while (this.stale) {
        this.stale = false;
        const found = await this.store.entries("outbox/", this.lastKey).catch(cannotRead);
        this.lastKey = found.at(-1)?.[0] ?? this.lastKey;
        const writes = found.map(([, value]) => this.adopt(value as StoredWrite));
        this.pending.sort((a, b) => (a.record.number ?? 2 ** 53) - (b.record.number ?? 2 ** 53));
        for (const write of writes) this.changes.emit(write);
      }
      this.reading = undefined;
    })();
  }

  /** Ends the writes in this tab only. Those that are stored stay there. */
  abandon(error: KalamError): void {
    for (const { record } of this.pending) this.ended(record.id, { error: describe(error) }, false);
  }

  private adopt(record: StoredWrite): QueuedWrite {
    const write = this.byID.get(record.id) ?? new QueuedWrite(record, this.user);
    write.record = record;
    if (!this.byID.has(record.id)) {
      this.byID.set(record.id, write);
      this.pending.push(write);
    }
    return write;
  }

  private show(write: QueuedWrite): void {
    this.byID.set(write.record.id, write);
    this.pending.push(write);
    this.changes.emit(write);
  }

  private ended(id: string, outcome: Outcome, mayBeListed = true): void {
    if (outcome.error && mayBeListed) void this.readRefused();
    for (const [temporary, real] of Object.entries(outcome.keys ?? {})) {
      this.realKeys.set(temporary, real);
      if (this.realKeys.size > maxRealKeys) this.realKeys.delete(this.realKeys.keys().next().value!);
    }
    const write = this.byID.get(id);
    if (!write) return;
    this.byID.delete(id);
    this.pending = this.pending.filter((other) => other !== write);
    write.outcome = outcome;
    this.changes.emit(write);
  }

  private async outcomeOf(id: string): Promise<Outcome | undefined> {
    return (await this.store.get(`applied/${id}`) ?? await this.store.get(`refused/${id}`)) as Outcome | undefined;
  }

  private async readRefused(): Promise<void> {
    const found = await this.store.entries("refused/").catch(cannotRead);
    this.refused = found.slice(-maxRefused).map(([, value]) => {
      const { write, error } = value as Ended;
      return { ...write!, error: errorOf(error!) };
    });
    this.changes.emit();
    await this.remove(found.slice(0, -maxRefused));
  }

  private async forgetOutcomes(): Promise<void> {
    this.cleanedAt = Date.now();
    const found = await this.store.entries("applied/").catch(cannotRead);
    await this.remove(found.filter(([, value]) => (value as Ended).at < this.cleanedAt - outcomeLifeMs));
  }

  private async remove(entries: StoreChange[]): Promise<void> {
    if (entries.length > 0) await this.store.update("device", () => entries.map(([key]) => [key, undefined])).catch(cannotRead);
  }
}

function outboxKey(number: number): string {
  return `outbox/${String(number).padStart(16, "0")}`;
}

function cannotRead(thrown: unknown): StoreChange[] {
  warn(`the unsent writes on this device can't be read: ${asError(thrown).message}`);
  return [];
}

export function describe({ code, message, statement, position }: KalamError): NonNullable<Outcome["error"]> {
  return { code, message, statement, position };
}

export function errorOf({ code, message, ...where }: NonNullable<Outcome["error"]>): KalamError {
  return new KalamError(code, message, where);
}

/** Returns the 64-bit FNV-1a hash of an owner's id, which is too long for a request id. */
function hash(text: string): string {
  let sum = 0xcbf29ce484222325n;
  for (let i = 0; i < text.length; i++) sum = BigInt.asUintN(64, (sum ^ BigInt(text.charCodeAt(i))) * 0x100000001b3n);
  return sum.toString(16);
}
