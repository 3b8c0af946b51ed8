import type { Client } from "../client.js";
import type { Conversation } from "../conversations.js";
import type { KalamError } from "../errors.js";
import type { Inbox, InboxOptions } from "../inbox.js";
import type { Row } from "../values.js";
import { Observer, type Query } from "./observer.js";
import { keyOf, notRunning, type SharingOptions } from "./request.js";

/** The result of an inbox. */
export interface InboxResult<T = Row> {
  /** The user's conversations, newest first; empty while `loading`. */
  conversations: Conversation<T>[];
  /** The error that ended the updates. While `loading`, it is the reason that the inbox is being retried. */
  error: KalamError | undefined;
  /** True until the first conversations arrive or the inbox fails. */
  loading: boolean;
  /** The number of groups whose messages the inbox does not follow at present; see {@link Inbox}. */
  omittedGroups: number;
  /** Marks a group's messages as read up to `id`, or up to the newest message by default. */
  markRead: Inbox["markRead"];
}

/** Options for {@link inboxQuery}. */
export type InboxQueryOptions = Omit<InboxOptions, "onWait" | "onError" | "onOmittedGroups"> & SharingOptions;

type InboxData<T> = Omit<InboxResult<T>, "markRead">;

/** Returns the user's conversations, like the client's `inbox`. Equal inboxes share their subscriptions. */
export function inboxQuery<T = Row>(client: Client, table: string, options: InboxQueryOptions): Query<InboxResult<T>> {
  return observeInbox<T>(client, table, options);
}

export function observeInbox<T>(client: Client, table: string, given: InboxQueryOptions): Observer<InboxData<T>, Inbox<T>, Pick<Inbox, "markRead">> {
  const options = { ...given };
  return new Observer<InboxData<T>, Inbox<T>, Pick<Inbox, "markRead">>(client, {
    key: keyOf(client, "inbox", table, options),
    empty: { conversations: [], error: undefined, loading: true, omittedGroups: 0 },
    start: ({ show, update, onWait, onError }) => client.inbox<T>(table, (conversations) => show({ conversations }),
      { ...options, onWait, onError, onOmittedGroups: (omittedGroups) => update({ omittedGroups }) }),
  }, (current) => ({ markRead: (...args) => current()?.running?.markRead(...args) ?? notRunning() }), options.skip === true);
}
