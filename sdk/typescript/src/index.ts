/** The KalamDB client for browsers and Node. */
// This order of modules, and that of the imports in client.ts, compresses best, which keeps the entry under 24 KB.
export { Inbox, type InboxOptions, type OnConversations } from "./inbox.js";
export { Subscription } from "./subscription.js";
export type { CodeOptions, MailResult, SignupResult } from "./auth.js";
export { Client, createClient } from "./client.js";
export type { ConsumeOptions, TopicHandler, TopicMessage } from "./consume.js";
export type { Conversation } from "./conversations.js";
export { KalamError } from "./errors.js";
export type {
  Change, LiveEvent, Older, Policy, Resync, SchemaChange, Snapshot, SubscribeOptions,
} from "./events.js";
export type { ExportOptions } from "./exports.js";
export { Files, type ClientFiles, type FileInfo, type FilesOptions, type FileUrlOptions } from "./files.js";
export { Groups, type Group, type Invite, type InviteOptions, type Member, type Role } from "./groups.js";
export { BoundRow, type BindOptions, type Values } from "./bound.js";
export type { LiveOptions, LiveState, OnRows, Stop } from "./live.js";
export type { FinishOptions, Provider, SignInOptions } from "./oauth.js";
export type { Auth, ClientOptions, SocketClass, SocketLike, Tokens } from "./options.js";
export { procedures, type CallBuilder, type TypedCall } from "./procedures.js";
export type { Push, PushOptions } from "./push.js";
export type { DownloadOptions, QueryOptions, Result, Statement } from "./requests.js";
export type { Proof, Totp } from "./totp.js";
export type { Pending, RowOf, Scope, TypedEvent, TypedQuery } from "./typed.js";
export type { UploadOptions } from "./upload.js";
export type { BigIntMode, Param, Row, Value } from "./values.js";
export type { Append, Column, DoctorReport, Finding, Json, RowChange, User } from "./wire.js";
