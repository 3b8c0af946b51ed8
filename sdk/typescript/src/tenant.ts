import type { Backoff } from "./backoff.js";
import type { KalamError } from "./errors.js";
import type { Settings } from "./options.js";
import type { Frame, WireAnswer } from "./wire.js";

/** What a connection is kept for: a live query or a bound row. */
export interface Tenant {
  /** When it has something to send, in milliseconds; Infinity for not now. */
  readonly due: number;
  /** Sends it. */
  begin(): void;
  /** Forgets the connection's part. */
  drop(): void;
  /** Begins anew, as for another user. */
  restart(reason: string): void;
  /** Tells why nothing comes for now. */
  wait(error: KalamError): void;
  /** Ends for good; an error is told. */
  end(error: KalamError | undefined): void;
}

/** A tenant that receives the server's messages with its id. */
export interface Receiver {
  readonly id: string;
  open(id: string): object;
  handle(f: Frame): void;
}

/** The part of a connection that its tenants use. */
export interface Link {
  readonly settings: Settings;
  readonly backoff: Backoff;
  look(): void;
  send(message: object): void;
  start(receiver: Receiver): void;
  forget(receiver: Receiver): void;
  query(what: object): Promise<WireAnswer>;
  remove(tenant: Tenant): void;
}
