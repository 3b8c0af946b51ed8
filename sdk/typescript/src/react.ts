"use client";
/** React hooks for live queries, lists, writes, logins, conversations, profiles and presence. */
export type { InboxResult, ListResult, LiveResult, Preloaded } from "./queries/index.js";
export { useAuth, useConnection, type AuthResult, type ConnectionResult } from "./react/account.js";
export { KalamProvider, useClient, useOfflineClient } from "./react/context.js";
export { useList, useSuspenseList, type UseListOptions } from "./react/list.js";
export {
  useInbox, useLive, usePresence, useSuspenseLive, type UseInboxOptions, type UseLiveOptions, type UsePresenceOptions,
} from "./react/live.js";
export { useProfile, useProfiles, type ProfileResult, type ProfilesResult, type UseProfileOptions } from "./react/profiles.js";
export { useQuery, type QueryResult, type UseQueryOptions } from "./react/query.js";
export { useSchemaChanges } from "./react/schema.js";
export { useSmoothText } from "./react/smooth.js";
export { useMutation, useWrites, type MutationResult, type TypedMutationResult, type WritesResult } from "./react/writes.js";
