// A live query stays open while its shard has no leader, so only the cluster's health shows that it may be behind.
import { useEffect } from "preact/hooks";
import { poll } from "./load";
import { reachable, serverUrl } from "./session";
import { Store, useStore } from "./store";

export const leaderless = new Store(false);

/** Keeps {@link leaderless} current. It asks a server that is not part of a cluster only once. */
export function useClusterWatch(): void {
  useEffect(() => {
    const stop: () => void = poll(async (signal) => {
      const response = await fetch(`${serverUrl}/v1/api/cluster/health`, { signal });
      if (response.status === 404) return stop();
      const { shards } = await response.json() as { shards?: { leader?: number; term?: number; held?: boolean }[] };
      if (shards) leaderless.set(shards.some(({ leader, term, held }) => !leader && (held || !!term)));
    }, 3000, () => undefined); // the page's other requests report a server that does not answer
    return stop;
  }, []);
}

/** Returns the words that replace "Live" while changes may not arrive. */
export function useOutage(): string | undefined {
  const [online, noLeader] = [useStore(reachable), useStore(leaderless)];
  return !online ? "Not up to date" : noLeader ? "May be out of date" : undefined;
}
