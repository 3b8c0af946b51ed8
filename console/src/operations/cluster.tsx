import type { JSX } from "preact";
import { useRows } from "../lib/load";
import { Badge, Time } from "../ui/controls";
import { Card } from "../ui/layout";
import { List } from "../ui/list";

interface ClusterNode {
  node: number;
  address: string | null;
  state: string;
  answers: boolean;
  version: string | null;
  replicas: number;
  leads: number;
  is_self: boolean;
  heard_at: string | null;
}

interface Shard {
  shard: number;
  holds: string;
  leader: number | null;
  replicas: string;
  wanted: string;
  state: string;
}

export function Cluster(): JSX.Element {
  const nodes = useRows<ClusterNode>("SELECT * FROM system.nodes ORDER BY node", [], 2000);
  const shards = useRows<Shard>("SELECT * FROM system.shards ORDER BY shard", [], 2000);
  const clustered = nodes.data?.some((node) => node.address) ?? false;
  return (
    <>
      <Card title="Nodes">
        <List label="Nodes" loaded={nodes} empty="No nodes" columns={[
          ["Node", (node) => `${node.node}${node.is_self && clustered ? " (this one)" : ""}`],
          ["State", (node) => <Badge text={node.state !== "member" ? node.state : node.answers ? "up" : "down"} />],
          ["Address", (node) => node.address ?? "a single server", clustered ? "wide mono" : "wide"],
          clustered && ["Release", (node) => node.version],
          ["Replicas", (node) => node.replicas, "number"],
          ["Leads", (node) => node.leads, "number"],
          clustered && ["Last heard", (node) => <Time value={node.heard_at} />],
        ]} />
      </Card>
      <Card title="Shards">
        <List label="Shards" loaded={shards} empty="No shards" columns={[
          ["Shard", (shard) => shard.shard],
          ["State", (shard) => <Badge text={shard.leader === null ? "no leader" : shard.state} />],
          ["Holds", (shard) => shard.holds, "wide"],
          ["Leader", (shard) => shard.leader !== null && `node ${shard.leader}`],
          ["Replicas on nodes", ({ replicas, wanted }) => (replicas === wanted ? replicas : `${replicas}, moving to ${wanted}`)],
        ]} />
      </Card>
    </>
  );
}
